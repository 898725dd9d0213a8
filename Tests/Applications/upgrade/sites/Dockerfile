# test-upgrade.sh adds the files busybox and version.
FROM scratch
COPY busybox /bin/
RUN ["/bin/busybox", "--install", "-s", "/bin"]
COPY cgi-bin /www/cgi-bin
COPY version /
