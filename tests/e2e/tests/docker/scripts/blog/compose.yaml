services:
  db:
    image: ${IMAGE}
    command: sh -c 'echo start >>/data/starts; exec httpd -f -h /data'
    networks: [data]
    volumes: [./data:/data]
  queue:
    image: ${IMAGE}
    command: sh -c 'echo queue >/tmp/name; exec httpd -f -h /tmp'
    networks: [jobs]
  web:
    image: ${IMAGE}
    command: sleep 600
    read_only: true
    depends_on: [db, queue]
    networks: [data, jobs]
    volumes: [./site:/site:ro]
    configs: [{source: colour, target: /colour}]
    secrets: [password]
networks:
  data:
  jobs:
configs:
  colour:
    file: colour
secrets:
  password:
    file: password
