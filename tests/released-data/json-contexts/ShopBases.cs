using CoreEngine.Recipes.Outbox;
using Microsoft.Data.Sqlite;

namespace CoreEngine.ReleasedData.Tests.Samples;

internal sealed partial class MemoryShop() : StateMachine<ShopState, ShopCommand, ShopReply>(new(), ShopJson.Default)
{
    protected override ShopReply Apply(ShopCommand command, CommandContext context) => Run(command, context);
}

internal sealed partial class SqlShop(string database)
    : SqliteStateMachine<ShopCommand, ShopReply>(() => new SqliteConnection(database), ShopJson.Default)
{
    protected override ShopReply Apply(ShopCommand command, CommandContext context) => Run(command, context);
}

internal sealed partial class Till() : OutboxStateMachine<long, ShopCommand, long>(0, ShopJson.Default)
{
    internal long Invoices { get => State; private set => State = value; }

    protected override long Apply(ShopCommand command, CommandContext context) => Run(command);
}

internal sealed partial class Points(int version) : StateMachine<long, long, long>(0, ShopJson.Default)
{
    protected override int ApplicationVersion => version;

    protected override long Apply(long command, CommandContext context) => Run(command, context);
}

internal sealed partial class SqlPoints(string database, int version)
    : SqliteStateMachine<long, long>(() => new SqliteConnection(database), ShopJson.Default)
{
    protected override int ApplicationVersion => version;

    protected override long Apply(long command, CommandContext context) => Run(command, context);
}
