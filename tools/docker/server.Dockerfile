# The key-value server. From the repository's root: docker build -f tools/docker/server.Dockerfile -t coreengine .
# Mount a directory with replica.json, like the one beside this file, and the certificates at /etc/coreengine.
ARG SDK_IMAGE=mcr.microsoft.com/dotnet/sdk:11.0
ARG RUNTIME_IMAGE=mcr.microsoft.com/dotnet/runtime:11.0

FROM $SDK_IMAGE AS build
RUN apt-get update && apt-get install -y --no-install-recommends cmake make gcc libc6-dev
WORKDIR /source
COPY . .
RUN dotnet publish src/CoreEngine.Cli -c Release -p:RunAnalyzers=false -o out/server

FROM $RUNTIME_IMAGE
COPY --from=build /source/out/server /app
RUN install -d -o 1654 /data
USER 1654
VOLUME /data
ENV DOTNET_TC_BackgroundWorkerTimeoutMs=FFFFFFFF
EXPOSE 6379 7101
ENTRYPOINT ["dotnet", "/app/CoreEngine.Cli.dll"]
CMD ["run", "--config", "/etc/coreengine/replica.json"]
