# The Orders sample. From the repository's root: docker build -f tools/docker/orders.Dockerfile -t orders .
FROM mcr.microsoft.com/dotnet/sdk:10.0 AS build
RUN apt-get update && apt-get install -y --no-install-recommends cmake make gcc libc6-dev
WORKDIR /source
COPY . .
RUN dotnet publish src/samples/Orders -c Release -p:RunAnalyzers=false -o out/orders

FROM mcr.microsoft.com/dotnet/aspnet:10.0
WORKDIR /app
COPY --from=build /source/out/orders .
RUN install -d -o "$APP_UID" /data
USER $APP_UID
VOLUME /data
ENV CoreEngine__Directory=/data/orders
EXPOSE 8080 7101
ENTRYPOINT ["dotnet", "Orders.dll"]
