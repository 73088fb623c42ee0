using System;
using System.Collections.Generic;
using System.Net;
using System.Runtime.CompilerServices;
using System.Threading;
using System.Threading.Tasks;
using CoreEngine.Apply;
using CoreEngine.Context;
using CoreEngine.Model;
using CoreEngine.Protocol.Membership;
using CoreEngine.Releases;

namespace CoreEngine;

/// <summary>The group's members, and how they change.</summary>
public sealed partial class Group
{
    /// <summary>This replica's latest configuration, which may not be committed yet.</summary>
    public Membership Members
    {
        get
        {
            Configuration configuration = _runtime.Configuration;
            return new Membership(
                configuration.Epoch,
                configuration.IsJoint,
                Array.ConvertAll(configuration.Members.ToArray(), Member.Of),
                configuration.ElectionSize,
                configuration.CommitSize,
                configuration.ForcedEpoch,
                _runtime.View.Read().Status.IsRemoved)
            {
                GridFailures = configuration.GridFailures,
            };
        }
    }

    /// <summary>Checks the <see cref="EngineOptions.MemoryBudgetBytes"/> of this replica and, with Raft, of the other
    /// members. Call it before proposing bytes that enlarge an in-memory state, and never in Apply. A typed command
    /// needs no such call.</summary>
    /// <remarks>If the <see cref="IStateMachine.MemoryBytes"/> are unknown, this replica's whole heap counts as data
    /// from then on.</remarks>
    /// <param name="bytes">Roughly what the command adds, for pacing and estimates. Nothing is reserved.</param>
    /// <returns><see cref="RefusalCode.MemoryFull"/> for the fullest replica, or <c>default</c>.</returns>
    public Refusal CheckMemory(int bytes)
    {
        ArgumentOutOfRangeException.ThrowIfNegative(bytes);
        if (_runtime.Context.EngineOptions.Budget is { CountsWholeHeap: false } budget
            && _runtime.Machine.MemoryBytes is null)
        {
            budget.CountsWholeHeap = true;
        }

        Refusal refusal = ChargeMemory(bytes);
        if (refusal.Code == RefusalCode.None && _runtime.Machine is ITypedMachine)
        {
            _runtime.Snapshots.Size.Announce(bytes);
        }

        return refusal;
    }

    /// <summary>Reserves space in this replica's heap for a large temporary allocation, such as a read's result. It
    /// may exceed the memory budget up to 90% of the heap limit. Never call it in Apply.</summary>
    /// <param name="bytes">The most that will be allocated. Less than 1 MiB is always granted.</param>
    /// <returns>Null if there is no space. Otherwise dispose it once the memory is allocated.</returns>
    /// <exception cref="ArgumentOutOfRangeException">The size is negative.</exception>
    internal IDisposable? TryReserveMemory(long bytes)
    {
        ArgumentOutOfRangeException.ThrowIfNegative(bytes);
        var reservation = new HeapBudget.Reservation(_runtime.Context.EngineOptions.Budget);
        if (reservation.TryTake(bytes))
        {
            return reservation;
        }

        reservation.Dispose();
        return null;
    }

    /// <param name="inFlightPercent">The part of this replica's budget that admitted commands will take.</param>
    internal Refusal ChargeMemory(int bytes, int inFlightPercent = 0)
    {
        HeapBudget? budget = _runtime.Context.EngineOptions.Budget;
        long percent = (long)(budget?.Charge(bytes) ?? 0) + inFlightPercent;
        (uint fullest, int most) = (Replica, int.CreateSaturating(percent));

        // A faulty HotStuff member must not be able to stop the others' writes.
        if (budget is { HasFullPeers: true } && _runtime.Options.Protocol.TrustsPeers)
        {
            foreach (Member member in Members.Members)
            {
                if (budget.FullPeers.TryGetValue(member.Replica, out var report) && report.Percent > most)
                {
                    (fullest, most) = (member.Replica, report.Percent);
                }
            }
        }

        return most < HeapBudget.FullPercent ? default : new Refusal(RefusalCode.MemoryFull, fullest, (ulong)most);
    }

    /// <summary>Whether this replica was a member and has been removed. Unlike <see cref="Membership.IsRemoved"/>, it
    /// is false while a new replica catches up.</summary>
    internal bool HasLeft => _runtime.Context.HasLeft;

    /// <summary>The group's feature level. It rises only if all members support the new level, and never
    /// falls.</summary>
    public int FeatureLevel => _runtime.Configuration.Level;

    /// <summary>The history of the oldest state that this replica has loaded since it opened the group. It is below
    /// <see cref="History"/> if the replica has carried state through a restore or a forced recovery since.</summary>
    internal ulong OldestHistory =>
        _runtime.Context.OldestTerm is not 0 and var term ? HistoryTerms.IdOf(term) : History;

    /// <summary>Whether the group may replace one that a restore or a forced recovery has lost, wholly or in part. It
    /// is true in the first run of a restored replica, and in a cluster that has ever had a forced recovery.</summary>
    internal bool FollowsRecovery => _runtime.Configuration.ForcedEpoch != 0
        || _runtime.Context.Shard.Roster is { WasRestored: true } or { WasForced: true };

    /// <summary>Waits until this replica knows a leader, and returns its replica ID.</summary>
    /// <exception cref="InvalidOperationException">The group is closing or has stopped, or this replica was removed.
    /// </exception>
    /// <exception cref="OperationCanceledException">The wait was cancelled.</exception>
    public async Task<uint> WaitForLeaderAsync(CancellationToken cancellationToken = default) =>
        (await WaitForAsync(static state => state.Values.Leader != 0, cancellationToken).ConfigureAwait(false))
            .Values.Leader;

    /// <summary>Waits until this replica leads and has applied everything that earlier leaders committed.</summary>
    /// <remarks>If an earlier leader may be cut off, it also waits until that one must have cancelled its
    /// <see cref="Leadership.Lost"/>, which takes 1.2 seconds with the default election timeouts.</remarks>
    /// <inheritdoc cref="WaitForLeaderAsync" path="/exception[1]"/>
    /// <exception cref="NotSupportedException">This is a HotStuff group.</exception>
    /// <exception cref="OperationCanceledException">The wait was cancelled.</exception>
    public async Task<Leadership> WaitForLeadershipAsync(CancellationToken cancellationToken = default)
    {
        if (!_runtime.Options.Protocol.TrustsPeers)
        {
            throw new NotSupportedException(
                $"Group '{Name}' uses HotStuff, whose leader is not trusted and could claim any fencing token. "
                + "Assign exclusive work with a replicated command instead.");
        }

        return await GroupEvents.WaitForLeadershipAsync(WaitForAsync, cancellationToken).ConfigureAwait(false);
    }

    /// <summary>Yields <see cref="Members"/> now and after each change, until the group closes or faults. A slow
    /// reader skips to the latest value.</summary>
    /// <exception cref="OperationCanceledException">The wait was cancelled.</exception>
    public async IAsyncEnumerable<Membership> WatchMembersAsync(
        [EnumeratorCancellation] CancellationToken cancellationToken = default)
    {
        (Configuration?, bool) seen = default;
        while (await _runtime.Events.WaitAsync(IsNew, cancellationToken).ConfigureAwait(false) is { } state)
        {
            seen = (state.Values.Members, state.Values.IsRemoved);
            yield return Members;
        }

        bool IsNew(GroupEvents.State latest) => (latest.Values.Members, latest.Values.IsRemoved) != seen;
    }

    /// <summary>Returns the status of the other members by replica ID, or none if the group has stopped.</summary>
    /// <exception cref="OperationCanceledException">The wait was cancelled.</exception>
    public Task<IReadOnlyList<PeerStatus>> GetPeersAsync(CancellationToken cancellationToken = default) =>
        _runtime.GetPeersAsync(cancellationToken);

    /// <summary>Changes the membership. A follower forwards the request to the leader.</summary>
    /// <param name="change">The change to make.</param>
    /// <param name="cancellationToken">Stops the wait, not the change.</param>
    /// <returns>The outcome. After Unknown, check <see cref="Members"/> or retry with
    /// <see cref="MembershipChange.ExpectedEpoch"/>.</returns>
    /// <exception cref="OperationCanceledException">The wait was cancelled.</exception>
    public Task<MembershipOutcome> ChangeMembersAsync(
        MembershipChange change, CancellationToken cancellationToken = default)
    {
        ArgumentNullException.ThrowIfNull(change);
        MemberChange wanted = MembershipChange.RequestOf(change);
        return new RemovalGuard(_runtime.Context, GroupReleases.Of(_runtime)).RunAsync(
            change,
            () => RequestAsync(done => _runtime.Driver.ChangeMembers(wanted, done), cancellationToken),
            cancellationToken);
    }

    /// <summary>Adds a non-voting member. It must have opened the group with <see cref="GroupOptions.Join"/> or
    /// <see cref="EngineOptions.Join"/>, and be connected to this replica or the leader.</summary>
    /// <param name="replica">The new member's replica ID.</param>
    /// <param name="address">Its IP address or host name (<see cref="DnsEndPoint"/>), with the port.</param>
    /// <param name="promote">Whether it becomes a voter automatically once it has caught up.</param>
    /// <param name="cancellationToken">Stops the wait, not the change.</param>
    /// <inheritdoc cref="ChangeMembersAsync"/>
    public Task<MembershipOutcome> AddLearnerAsync(
        uint replica, EndPoint address, bool promote = true, CancellationToken cancellationToken = default)
    {
        ArgumentNullException.ThrowIfNull(address);
        var learner = new Member
        {
            Replica = replica,
            Kind = MemberKind.Learner,
            EndPoint = address,
            IsPromoted = promote,
        };
        return ChangeMembersAsync(new MembershipChange { Set = [learner] }, cancellationToken);
    }

    /// <summary>Removes a member, which can still serve local reads afterwards. A leader first gets two election
    /// timeouts to transfer leadership, and longer on a long path or a slow disk.</summary>
    /// <inheritdoc cref="ChangeMembersAsync"/>
    public async Task<MembershipOutcome> RemoveAsync(uint replica, CancellationToken cancellationToken = default)
    {
        if (Status.Leader == replica)
        {
            TimeSpan timeout = TransferTimeout.Of(_runtime.Context);
            _ = await TransferLeadershipAsync(null, timeout, cancellationToken).ConfigureAwait(false);
        }

        var change = new MembershipChange { Remove = [replica] };
        return await ChangeMembersAsync(change, cancellationToken).ConfigureAwait(false);
    }

    /// <summary>Makes this replica the only member after a quorum is permanently lost. Writes that it lacks are lost,
    /// so choose the survivor with the most recent log. The other replicas must be reformatted before they are added
    /// again.</summary>
    /// <param name="acceptDataLoss">Must be true, to confirm that acknowledged commands may be lost.</param>
    /// <param name="cancellationToken">Stops the wait, not the recovery.</param>
    /// <returns>The outcome. It is Refused if this replica leads, hears a leader or is no member with data.</returns>
    /// <exception cref="ArgumentException"><paramref name="acceptDataLoss"/> is false.</exception>
    internal Task<MembershipOutcome> ForceRecoverAsync(
        bool acceptDataLoss, CancellationToken cancellationToken = default)
    {
        if (!acceptDataLoss)
        {
            throw new ArgumentException(
                "forced recovery may lose acknowledged commands; pass true to confirm", nameof(acceptDataLoss));
        }

        return RequestAsync(_runtime.Driver.ForceRecovery, cancellationToken);
    }

    private async Task<GroupEvents.State> WaitForAsync(
        Func<GroupEvents.State, bool> isMet, CancellationToken cancellationToken) =>
        await _runtime.Events.WaitAsync(
            state => isMet(state) || (state.Values.HasLeft ? throw _runtime.Context.RemovedError() : false),
            cancellationToken).ConfigureAwait(false)
        ?? throw new InvalidOperationException(
            $"Group '{Name}' has stopped: {Fault?.Reason ?? "it is closing"}.", Fault?.Cause);

    private Task<MembershipOutcome> RequestAsync(
        Action<TaskCompletionSource<MembershipOutcome>> start, CancellationToken cancellationToken)
    {
        cancellationToken.ThrowIfCancellationRequested();
        var done = new TaskCompletionSource<MembershipOutcome>(TaskCreationOptions.RunContinuationsAsynchronously);
        _runtime.Inbox.PostToShard(start, done);
        return done.Task.WaitAsync(cancellationToken);
    }

    /// <summary>Hands over because this replica cannot do the leader's work.</summary>
    internal ValueTask<TransferResult> YieldAsync(uint successor, TimeSpan timeout) =>
        _runtime.Driver.TransferAsync(successor, timeout.Ticks * 100, Protocol.TransferKind.Stalled);
}
