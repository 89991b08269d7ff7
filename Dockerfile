# One static binary and nothing else. `make image` builds the binary (tools/static), then this with target/image as the context; nothing is
# pulled. Dockerfile.source does both inside of a container.
#
# No CA roots are copied: the API server's come with the ServiceAccount, ClickHouse's with spec.tls.caRef, and the public
# ones are in the binary. The numeric user lets Kubernetes verify runAsNonRoot.
FROM scratch
COPY publication-operator /publication-operator
USER 65532:65532
# By default the allocator keeps freed memory for each thread, so the operator would need more on a node with more cores.
ENV MALLOC_ARENA_MAX=1
EXPOSE 8080
ENTRYPOINT ["/publication-operator"]
CMD ["run", "--listen", "0.0.0.0:8080"]
