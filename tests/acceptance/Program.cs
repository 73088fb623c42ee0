// The service that "./build.sh acceptance machines" operates. A reply of 503 means that the client may retry.
using System.Text;
using CoreEngine.Recipes;
using CoreEngine.Recipes.Locks;
using CoreEngine.Recipes.Sharding;
using CoreEngine.Recipes.Transactions;

var builder = WebApplication.CreateBuilder(args);
builder.Services.AddCoreEngine(builder.Configuration)
    .AddGroup<Orders>("orders")
    .AddHttpOutbox<Sales>("sales", new Uri(builder.Configuration["Invoices"]!))
    .AddLocks()
    .AddDocument("visits")
    .AddShardedStore("bank", Bank.Options);

await using var app = builder.Build();
app.MapCoreEngineHealthChecks();
app.MapCoreEngineAdmin();

var api = app.MapGroup("").AddEndpointFilter(async (context, next) =>
{
    try
    {
        return await next(context);
    }
    catch (Exception error) when (error is StoreException or LockRefusedException)
    {
        return Unavailable(error.Message);
    }
});

api.MapPut("/orders/{id}", async (string id, OrderRequest order, IGroup<Orders> orders) =>
    Reply(await orders.PlaceAsync(id, order.Item, order.Quantity, KeyOf(id))));
api.MapGet("/orders", async (IGroup<Orders> orders) =>
{
    var all = await orders.AllAsync();
    return all.IsGranted ? Results.Ok(all.Value) : Unavailable(all.Point.Refusal.Statement);
});

api.MapPut("/sales/{id}", async (string id, Sale sale, IGroup<Sales> sales) =>
    Reply(await sales.SellAsync(id, sale.Customer, KeyOf(id))));
api.MapGet("/sales", async (IGroup<Sales> sales) =>
{
    var all = await sales.AllAsync();
    return all.IsGranted ? Results.Ok(all.Value) : Unavailable(all.Point.Refusal.Statement);
});

api.MapPut("/accounts", Bank.OpenAsync);
api.MapPut("/transfers/{id}", Bank.TransferAsync);
api.MapGet("/bank", Bank.ReadAsync);

api.MapPut("/report", async (LockProvider locks) =>
{
    await using LockHandle? handle = await locks.CreateLock("report").TryAcquireAsync(TimeSpan.FromSeconds(5));
    return handle is null ? Unavailable("the lock is taken") : Results.Ok(handle.FencingToken);
});

// A visit must not be repeated, or it could count twice.
api.MapPut("/visits/{id}", async (string id, bool ordered, int copies, HostedDocument hosted) =>
{
    Document visits = await hosted.GetAsync();
    var change = new DocumentChange().Add(visits.Set("ids"), id).Add(visits.Counter("count"), 1);
    DocumentReceipt receipt = ordered
        ? await visits.CommitInOrderAsync(change)
        : await visits.CommitAsync(change, copies);
    return receipt.Outcome is Outcome.Committed or Outcome.Acknowledged ? Results.Ok() : Unavailable($"{receipt}");
});
api.MapGet("/visits", async (HostedDocument hosted) =>
{
    Document visits = await hosted.GetAsync();
    var before = await visits.Counter("count").ReadAsync();
    var ids = await visits.Set("ids").ReadAsync();
    var after = await visits.Counter("count").ReadAsync();
    return before.IsGranted && ids.IsGranted && after.IsGranted
        ? Results.Ok(new { Before = before.Value, Ids = ids.Value, After = after.Value })
        : Unavailable($"{ids.Refusal}");
});

// The groups that this replica hosts, with their members, and the replicas that the store's map names for each range.
api.MapGet("/placement", async (Engine engine, HostedDocument hosted, ShardedStore store) =>
{
    Group control = (await hosted.GetAsync()).Control;
    MapResult map = await store.GetMapAsync();
    return map.Outcome != MapOutcome.Completed ? Unavailable($"{map}") : Results.Ok(new
    {
        Groups = engine.Groups.Where(group => group.Name != "visits").Append(control).Distinct().Select(group => new
        {
            group.Name,
            Id = group.Number,
            Members = group.Members.Members.OrderBy(member => member.Replica)
                .Select(member => member.Kind == MemberKind.Voter ? $"{member.Replica}" : $"{member.Replica}?"),
        }),
        Ranges = (map.HasMap ? map.Map.Ranges : [])
            .Select(range => new { range.Group, Replicas = range.Replicas.Order() }),
    });
});

await app.RunAsync();

static IdempotencyKey KeyOf(string id) => IdempotencyKey.Of(Encoding.UTF8.GetBytes(id), TimeSpan.FromMinutes(10));

static IResult Reply<T>(CommandResult<T> result) =>
    result.Status == CommandStatus.Applied ? Results.Ok(result.Reply) : Unavailable(result.Error);

static IResult Unavailable(string? cause) => Results.Problem(cause, statusCode: 503);
