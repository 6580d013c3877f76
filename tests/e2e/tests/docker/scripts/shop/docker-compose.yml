version: "2.4"
services:
  db:
    image: ${IMAGE}
    command: sh -c 'echo start >>/data/starts; trap "exit 0" TERM; httpd -f -p 5432 -h /data & echo db is up; wait'
    volumes:
      - data:/data
    healthcheck:
      test: wget -q -O - http://127.0.0.1:5432/starts
      interval: 300ms
      retries: 200
  web:
    build:
      context: .
      args:
        - IMAGE
    environment:
      - GREETING
    ports:
      - "8000:80"
    depends_on:
      db:
        condition: service_healthy
  worker:
    image: ${IMAGE}
    command: sh -c 'trap "exit 0" TERM; echo worker is up; sleep 600 & wait'
volumes:
  data:
