# The Orders sample. From the repository's root: docker build -f tools/docker/orders.Dockerfile -t orders .
ARG SDK_IMAGE=mcr.microsoft.com/dotnet/sdk:11.0
ARG RUNTIME_IMAGE=mcr.microsoft.com/dotnet/aspnet:11.0

FROM $SDK_IMAGE AS build
RUN apt-get update && apt-get install -y --no-install-recommends cmake make gcc libc6-dev
WORKDIR /source
COPY . .
RUN dotnet publish src/samples/Orders -c Release -p:RunAnalyzers=false -o out/orders

FROM $RUNTIME_IMAGE
WORKDIR /app
COPY --from=build /source/out/orders .
RUN install -d -o 1654 /data
USER 1654
VOLUME /data
ENV CoreEngine__Directory=/data/orders
EXPOSE 8080 7101
ENTRYPOINT ["dotnet", "Orders.dll"]
