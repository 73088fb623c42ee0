# The key-value server. From the repository's root: docker build -f tools/docker/server.Dockerfile -t coreengine .
FROM mcr.microsoft.com/dotnet/sdk:10.0 AS build
RUN apt-get update && apt-get install -y --no-install-recommends cmake make gcc libc6-dev
WORKDIR /source
COPY . .
RUN dotnet publish src/CoreEngine.Cli -c Release -p:RunAnalyzers=false -o out/server

FROM mcr.microsoft.com/dotnet/runtime:10.0
COPY --from=build /source/out/server /app
RUN install -d -o "$APP_UID" /data
USER $APP_UID
VOLUME /data
ENV DOTNET_TC_BackgroundWorkerTimeoutMs=FFFFFFFF
EXPOSE 6379 7101
ENTRYPOINT ["dotnet", "/app/CoreEngine.Cli.dll"]
CMD ["run", "--config", "/etc/coreengine/replica.json"]
