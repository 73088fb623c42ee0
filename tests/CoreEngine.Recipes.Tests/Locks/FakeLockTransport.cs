using System;
using System.Collections.Generic;
using System.Threading;
using System.Threading.Tasks;
using CoreEngine.Recipes.Locks;

namespace CoreEngine.Recipes.Tests.Locks;

/// <summary>A table behind a transport that a test can make fail.</summary>
internal sealed class FakeLockTransport : ILockTransport
{
    private readonly LockTable _table = new();
    private readonly List<LockCommand> _sent = [];
    private ulong _index;

    /// <summary>Replaces the delivery of a command, which is the second argument.</summary>
    internal Func<LockCommand, Func<LockReply>, Task<LockReply>> Intercept { get; set; } =
        static (_, deliver) => Task.FromResult(deliver());

    internal int Requests => Read(static table => table.Requests);

    internal LockCommand[] Sent => Read(_ => _sent.ToArray());

    public async ValueTask<LockReply> SendAsync(LockCommand command, CancellationToken cancellationToken)
    {
        lock (_sent)
        {
            _sent.Add(command);
        }

        return await Intercept(command, () => Apply(command)).WaitAsync(cancellationToken);
    }

    public async ValueTask<LockReply> WatchAsync(
        SessionKey session, ulong request, CancellationToken cancellationToken) =>
        await Read(table => table.WatchAsync(session, request)).WaitAsync(cancellationToken);

    internal LockReply Apply(LockCommand command) => Read(table => table.Apply(command, ++_index, 0));

    internal T Read<T>(Func<LockTable, T> query)
    {
        lock (_sent)
        {
            return query(_table);
        }
    }
}
