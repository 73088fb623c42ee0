using System;
using System.Collections.Generic;
using System.Diagnostics.CodeAnalysis;
using System.IO;
using System.Linq;
using System.Net;
using System.Threading;
using System.Threading.Tasks;
using CoreEngine.Cli.Cluster;
using CoreEngine.Crypto;
using CoreEngine.Model;
using CoreEngine.Model.Signing;
using CoreEngine.Tests.Support;
using Xunit;

namespace CoreEngine.Tests.HotStuff;

/// <summary>Four real engines with Ed25519 keys, and up to three more that can join.</summary>
internal sealed class SignedCluster : IAsyncDisposable
{
    private readonly ScratchDirectory _scratch = new();
    private readonly CancellationTokenSource _timeout = new(3 * Cluster.Patience);
    private readonly int[] _ports = [.. FreePorts.Find(7)];
    private readonly Dictionary<uint, GroupKeys> _keys = Ed25519Keys.Generate(1, 2, 3, 4).ToDictionary(k => k.Replica);
    private readonly Dictionary<uint, (Engine Engine, Group Group)> _running = [];
    private readonly List<SigningKey> _extraKeys = [];

    internal HotStuffOptions Protocol { get; set; } = new() { AllowUnauthenticatedPeers = true };

    internal Func<EngineOptions, EngineOptions> Options { get; init; } = static options => options;

    internal Func<IStateMachine> Machine { get; init; } = static () => new RecordingMachine();

    internal Func<uint, GroupOptions, GroupOptions> Group { get; set; } = static (_, options) => options;

    internal SnapshotOptions Snapshots { get; init; } = new();

    internal CancellationToken Timeout => _timeout.Token;

    internal Group this[uint replica] => _running[replica].Group;

    public async ValueTask DisposeAsync()
    {
        await _timeout.CancelAsync();
        await StopAsync([.. _running.Keys]);
        _extraKeys.ForEach(static key => key.Dispose());
        _timeout.Dispose();
        _scratch.Dispose();
    }

    internal string Directory(uint replica) => _scratch.Sub($"r{replica}");

    internal Engine EngineOf(uint replica) => _running[replica].Engine;

    internal SigningKey NewKey()
    {
        _extraKeys.Add(SigningKey.Generate());
        return _extraKeys[^1];
    }

    internal GroupKeys Keys(uint replica) =>
        _keys.GetValueOrDefault(replica) ?? (_keys[replica] = new GroupKeys(replica, NewKey(), _keys[1].Trusted));

    internal Member[] Members(params uint[] replicas) =>
        [.. replicas.Select(id => new Member { Replica = id, Key = Keys(id).Member, Address = Address(id) })];

    internal ValueTask<Engine> OpenEngineAsync(uint replica)
    {
        EngineOptions options = Options(new EngineOptions
        {
            Replica = replica,
            Directory = Directory(replica),
            Listen = Address(replica),
            SegmentBytes = 1024 * 1024,
            Peers = [.. new uint[] { 1, 2, 3, 4 }.Where(id => id != replica).Select(id => new Peer(id, Address(id)))],
        });
        if (!File.Exists(Path.Combine(options.Directory, "superblock")))
        {
            Engine.Format(options.Directory, Cluster.Id, replica, options.SegmentBytes, options.Shards);
        }

        return Engine.OpenAsync(options);
    }

    [SuppressMessage("Reliability", "CA2000", Justification = "the cluster owns the engines")]
    internal async Task StartAsync(params uint[] replicas)
    {
        foreach (uint replica in replicas)
        {
            Engine engine = await OpenEngineAsync(replica);
            GroupOptions options = GroupOptions.HotStuff(Keys(replica), Protocol) with { Snapshots = Snapshots };
            _running[replica] = (engine, await engine.OpenGroupAsync("test", Machine(), Group(replica, options)));
        }
    }

    internal async Task StopAsync(params uint[] replicas)
    {
        await Task.WhenAll(replicas.Select(replica => _running[replica].Engine.DisposeAsync().AsTask()));
        Array.ForEach(replicas, replica => _running.Remove(replica));
    }

    /// <summary>Repeats a call until its result is accepted, and reports the last result on a timeout.</summary>
    internal async Task<T> RetryAsync<T>(Func<ValueTask<T>> call, Func<T, bool> isDone)
    {
        T result;
        while (!isDone(result = await call()))
        {
            Assert.False(Timeout.IsCancellationRequested, $"{result}; {Describe()}");
            await Task.Delay(10);
        }

        return result;
    }

    internal Task UntilAsync(Func<bool> condition) => RetryAsync(() => new ValueTask<bool>(condition()), met => met);

    /// <summary>Commits a command exactly once.</summary>
    internal Task<Receipt> CommitAsync(Group group, ulong head, int length = 8) => RetryAsync(
        () => group.ProposeAsync(
            RecordingMachine.Command(head, length), new IdempotencyKey(1, head, TimeSpan.FromHours(1))),
        static receipt => receipt.Outcome == Outcome.Committed);

    internal Task<Session> OpenSessionAsync(uint replica, SessionOptions? options = null) =>
        RetryAsync(() => this[replica].OpenSessionAsync(options), static session => session.IsOpen);

    /// <summary>Reads linearizably on each replica and expects exactly these commands, in order.</summary>
    internal async Task AssertAppliedAsync(IEnumerable<ulong> heads, params uint[] replicas)
    {
        foreach (uint replica in replicas)
        {
            QueryResult<ulong[]> result = await RetryAsync(
                () => this[replica].QueryAsync(static (RecordingMachine m, int _) => m.Heads.Values.ToArray(), 0),
                static read => read.Point.IsGranted);
            Assert.Equal(heads, result.Value);
        }
    }

    internal Task ReconfigureAsync(Member[] members, params uint[] approvers) =>
        Task.WhenAll(approvers.Select(replica => RetryAsync(
            () => new ValueTask<MembershipOutcome>(this[replica].ReconfigureAsync(members)),
            static outcome => outcome.Outcome == Outcome.Committed)));

    private IPEndPoint Address(uint replica) => new(IPAddress.Loopback, _ports[replica - 1]);

    private string Describe() => string.Join(
        '\n', _running.Values.Select(static r => $"{r.Group.Fault} {r.Group.Status} {r.Group.HotStuffStatus}"));
}
