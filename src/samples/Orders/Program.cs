using CoreEngine.Clients;
using Microsoft.AspNetCore.Authentication;
using OpenTelemetry;

var builder = WebApplication.CreateBuilder(args);
builder.Services.AddCoreEngine(builder.Configuration).AllowClients()
    .AddGroup<Orders>("orders").AddLeaderService<Shipper>("orders");
builder.Services.AddAuthorization();
builder.Services.AddAuthentication().AddScheme<AuthenticationSchemeOptions, AdminLogin>("Basic", null);
if (builder.Configuration["OTEL_EXPORTER_OTLP_ENDPOINT"] is { Length: > 0 })
{
    builder.Services.AddOpenTelemetry().WithMetrics(metrics => metrics.AddMeter(Engine.MeterName))
        .WithTracing(traces => traces.AddSource(Engine.ActivitySourceName, "Microsoft.AspNetCore")).UseOtlpExporter();
}

await using var app = builder.Build();
var orders = app.Services.GetRequiredService<IGroup<Orders>>();

// After a 503 or a broken connection, the client may repeat the request at any instance.
app.MapPut("/orders/{id}", async (string id, OrderRequest order, CancellationToken aborted) =>
{
    var key = IdempotencyKey.Of(id, retention: TimeSpan.FromMinutes(10));
    var result = await orders.PlaceAsync(id, order.Item, order.Quantity, key, aborted);
    return result switch
    {
        // This API has its own responses for three outcomes.
        { Status: CommandStatus.Rejected } when !result.IsRejectedWith<OrderExistsException>() =>
            Results.Problem(result.Error, statusCode: 422),
        { Receipt.Refusal.Code: RefusalCode.RepeatDiffers } => Results.Problem(result.Error, statusCode: 409),
        { Receipt.Refusal.Code: RefusalCode.EntryTooLarge } => Results.Problem(result.Error, statusCode: 413),
        _ => result.ToHttpResult(),
    };
});
app.MapGet("/orders", async (CancellationToken aborted) => (await orders.AllAsync(aborted)).ToHttpResult());
app.MapCoreEngineHealthChecks();

// These need a replica's own state, so a client answers 404.
if (!"none".Equals(app.Configuration["CoreEngine:Replica"], StringComparison.OrdinalIgnoreCase))
{
    app.MapGet("/status", () => orders.Group.Status);
    app.MapGet("/voters", () =>
        orders.Group.Members.Members.Where(it => it.Kind == MemberKind.Voter).Select(it => it.Replica).Order());

    var admin = app.MapGroup("/admin").RequireAuthorization(policy => policy.RequireUserName("admin"));
    admin.MapGet("/backup", (Engine engine) => Results.Stream(async body => await engine.BackupAsync(body)));
    admin.MapCoreEngineDashboard("/dashboard");
    admin.MapCoreEngineAdmin("/engine");
}

await app.RunAsync();
