using System;
using System.Collections.Generic;
using System.Linq;
using System.Threading.Tasks;
using CoreEngine.Crypto;
using CoreEngine.Model;
using CoreEngine.Model.Signing;
using CoreEngine.Tests.Support;
using Xunit;

namespace CoreEngine.Tests.HotStuff;

/// <summary>Four real engines with Ed25519 keys, and more that can join.</summary>
internal sealed class SignedCluster() : DiskCluster(4)
{
    private readonly Dictionary<uint, GroupKeys> _keys = Ed25519Keys.Generate(1, 2, 3, 4).ToDictionary(k => k.Replica);
    private readonly List<SigningKey> _extraKeys = [];

    internal HotStuffOptions Protocol { get; set; } = new() { AllowUnauthenticatedPeers = true };

    internal Func<IStateMachine> Machine { get; init; } = static () => new RecordingMachine();

    internal Func<uint, GroupOptions, GroupOptions> ChangeGroup { get; set; } = static (_, options) => options;

    internal SnapshotOptions Snapshots { get; init; } = new();

    internal Group this[uint replica] => Group(replica);

    public override async ValueTask DisposeAsync()
    {
        await base.DisposeAsync();
        _extraKeys.ForEach(static key => key.Dispose());
    }

    internal SigningKey NewKey()
    {
        _extraKeys.Add(SigningKey.Generate());
        return _extraKeys[^1];
    }

    internal GroupKeys Keys(uint replica) =>
        _keys.GetValueOrDefault(replica) ?? (_keys[replica] = new GroupKeys(replica, NewKey(), _keys[1].Trusted));

    internal Member[] Members(params uint[] replicas) =>
        [.. replicas.Select(id => new Member { Replica = id, Key = Keys(id).Member, Address = Address(id) })];

    internal async Task StartAsync(params uint[] replicas)
    {
        foreach (uint replica in replicas)
        {
            _ = await StartEngineAsync(replica);
            GroupOptions options = GroupOptions.HotStuff(Keys(replica), Protocol) with { Snapshots = Snapshots };
            _ = await StartGroupAsync(replica, Machine(), ChangeGroup(replica, options));
        }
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
}
