ARG IMAGE
FROM $IMAGE
COPY serve.sh /
CMD ["sh", "/serve.sh"]
