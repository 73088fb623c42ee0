using System;
using System.Collections.Concurrent;
using System.Linq;
using System.Threading;
using System.Threading.Tasks;
using CoreEngine.Model;
using Xunit;

namespace CoreEngine.Tests.Support;

/// <summary>A cluster of one that runs a <see cref="ScriptedMachine"/>, with a gate for callbacks to block on.
/// </summary>
internal sealed class ScriptedReplica : IAsyncDisposable
{
    private readonly DiskCluster _cluster = new(1);
    private readonly ConcurrentQueue<string> _log = [];
    private readonly TaskCompletionSource _gate = new();
    private bool _isBlocked;

    internal Func<EngineOptions, EngineOptions> Configure { get; set; } = static options => options;

    internal GroupOptions Options { get; set; } = new();

    internal Engine Engine => _cluster.Engine(1);

    internal Group Group => _cluster.Group(1);

    internal ScriptedMachine Machine { get; private set; } = new();

    /// <summary>Starts the replica, or restarts it.</summary>
    internal async Task StartAsync(ScriptedMachine? machine = null)
    {
        await _cluster.StopAsync(1);
        Machine = machine ?? new ScriptedMachine();
        _cluster.Options = options => Configure(options with { DiskStall = Cluster.Patience, Log = _log.Enqueue });
        _ = await _cluster.StartEngineAsync(1);
        _ = await _cluster.StartGroupAsync(1, Machine, Options, "scripted");
    }

    internal async Task CommitAsync(int count)
    {
        await Group.WaitAsync(Frontier.Applied, 1).Within(Cluster.Patience);
        Receipt[] receipts = await Task.WhenAll(
            Enumerable.Range(0, count).Select(_ => Group.ProposeAsync([1]).AsTask())).Within(Cluster.Patience);
        Assert.All(receipts, static receipt => Assert.Equal(Outcome.Committed, receipt.Outcome));
    }

    internal Task<SnapshotResult> SnapshotAsync() => Group.SnapshotAsync().AsTask().Within(Cluster.Patience);

    /// <summary>Restarts, and returns how many commands were recovered.</summary>
    internal async Task<int> RecoverAsync(ScriptedMachine? machine = null)
    {
        await StartAsync(machine);
        await CommitAsync(1);
        return Machine.Count - 1;
    }

    internal async Task<string> FaultAsync()
    {
        await UntilAsync(() => Group.Fault is not null);
        return Group.Fault!.Reason;
    }

    internal Task LoggedAsync(string text) =>
        UntilAsync(() => _log.Any(line => line.Contains(text, StringComparison.Ordinal)));

    /// <summary>A hook that blocks in one callback until <see cref="Unblock"/>.</summary>
    internal Action<string> BlockIn(string callback) => name =>
    {
        if (name == callback)
        {
            Block();
        }
    };

    internal void Block()
    {
        Volatile.Write(ref _isBlocked, true);
        _gate.Task.Wait();
    }

    internal Task BlockedAsync() => UntilAsync(() => Volatile.Read(ref _isBlocked));

    internal void Unblock() => _gate.TrySetResult();

    public async ValueTask DisposeAsync()
    {
        Unblock();
        await _cluster.DisposeAsync();
    }
}
