# The image for masters and frameworks. build.sh in this directory prepares root/ and data/.
FROM scratch
COPY root/ /
COPY --chown=65532:65532 data/ /var/lib/proffer/
USER 65532:65532
ENV HOME=/var/lib/proffer PATH=/usr/bin
WORKDIR /var/lib/proffer
ENTRYPOINT ["/usr/bin/proffer"]
CMD ["--help"]
