var builder = DistributedApplication.CreateBuilder(args);

// WithReplicas would give all three the same ID. None waits for another, because readiness needs a quorum.
for (int id = 1; id <= 3; id++)
{
    builder.AddDotnetProject($"orders-{id}", "../Orders/Orders.csproj")
        .WithEnvironment("CoreEngine__Replica", id.ToString())
        .WithHttpEndpoint(port: 5000 + id)
        .WithHttpHealthCheck("/health/ready");
}

await builder.Build().RunAsync();
