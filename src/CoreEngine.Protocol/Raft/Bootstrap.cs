using System;
using System.Buffers.Binary;
using CoreEngine.Model;
using CoreEngine.Protocol.Log;
using CoreEngine.Protocol.Membership;
using CoreEngine.Protocol.Wire;

namespace CoreEngine.Protocol.Raft;

/// <summary>
/// Bootstraps a group: each initial member learns and persists the incarnations of all of them before it grants a
/// vote or acknowledges an entry (Raft S31).
/// </summary>
/// <remarks>
/// This makes a wiped disk safe. Suppose two of three members commit an entry and one of them is wiped. If it rejoined
/// empty, it and the third would be a majority without the entry. But a reformatted directory has a new incarnation,
/// and an empty replica counts only if all initial members, or one that has bootstrapped, name that incarnation.
/// Bootstrapped members name the old one, so a wiped replica stays a non-member until it is removed and added again.
/// The cost is that a cluster's first group needs every initial member. For later ones, see <see cref="Excuse"/>.
/// Members also compare digests of the incarnations they know, and bootstrap only if all match. Otherwise a disk wiped
/// during bootstrap could leave two members with different incarnations for it, and its vote would count twice.
/// </remarks>
internal static class Bootstrap
{
    /// <summary>Whether this replica has yet to bootstrap. Until then it neither votes nor acknowledges.</summary>
    internal static bool IsPending(RaftState state) =>
        state.ConfigEpoch == 0 && state.InitialIncarnations is not null && !state.WaitsToJoin;

    /// <summary>Whether a request comes from an empty replica, while this one waits to bootstrap a restored group.
    /// </summary>
    internal static bool LacksBackup(RaftState state, in BootstrapBody request) =>
        IsPending(state) && PlanDigest(state) >> 33 != 0 && request.Plan >> 33 == 0;

    /// <summary>Whether a position in a leader's log shows that it does not continue this replica's backup.</summary>
    /// <remarks>A restored replica that joins late has committed entries which no leader has sent it. Only a matching
    /// last entry or a newer snapshot may be accepted on top of them.</remarks>
    internal static bool IsBesideBackup(RaftState state, ulong index, ulong term) =>
        state.ConfigEpoch == 0 && state.Options.Backup != 0 && state.Log.BaseIndex is var last
        && (index < last || (index == last && term != state.Log.TermAt(last)));

    /// <summary>Starts again with other initial members, unless the group is known to have formed.</summary>
    /// <remarks>One that has formed with the earlier members says so when asked, and the new ones must all agree.
    /// </remarks>
    /// <param name="mayBegin">Whether an empty replica that was waiting to be added becomes an initial member.</param>
    internal static void Replan(RaftState state, ReadOnlySpan<uint> voters, int level, bool mayBegin)
    {
        bool isEmpty = state is { ConfigEpoch: 0, Term: 0, LastIndex: 0, Repair.PossibleLoss: StateLoss.None };
        bool isNewPlan = state.Options.InitialMembers is { } plan
            ? IsPending(state) && !state.HasPeerBootstrapped
                && IdDigest(plan) != IdDigest(Configuration.OfVoters(voters))
            : mayBegin && isEmpty;
        if (isNewPlan)
        {
            state.Options.InitialMembers = Configuration.OfVoters(voters, level);
            (state.InitialIncarnations, state.IncarnationDigests) = (new ulong[voters.Length], new uint[voters.Length]);
            (state.PlanDigest, state.BootstrapDeadlineNs, state.BootstrapRetryNs) = (0, state.NowNs, 0);
            state.ExcusedMembers = 0;
        }
    }

    /// <summary>Lets a majority bootstrap without the other initial members, if all of it excuses the same ones.
    /// </summary>
    /// <remarks>The caller must know that the group has not formed with other members. Those that are excused later
    /// learn the configuration from a peer, as after a crash during bootstrap.</remarks>
    /// <param name="absent">For each initial member, its incarnation if it is excused, and otherwise 0.</param>
    internal static void Excuse(RaftState state, ReadOnlySpan<ulong> absent)
    {
        Invariant.Holds(IsPending(state));
        Invariant.Holds(absent.Length == state.InitialIncarnations!.Length);
        bool isAllowed = 2 * absent.Count(0UL) > absent.Length && !state.HasPeerBootstrapped;
        ulong excused = 0;
        for (int i = 0; isAllowed && i < absent.Length; i++)
        {
            if (absent[i] != 0)
            {
                excused |= 1UL << i;
                state.InitialIncarnations[i] = absent[i];
            }
        }

        if (excused != state.ExcusedMembers)
        {
            (state.ExcusedMembers, state.BootstrapDeadlineNs) = (excused, state.NowNs);
        }
    }

    /// <summary>Completes bootstrap if possible; otherwise sends or repeats the requests.</summary>
    internal static void Tick(RaftState state, Outputs outputs)
    {
        Configuration plan = state.Options.InitialMembers!;
        uint table = TableDigest(state);
        ProposeTerm(state);
        if (TryComplete(state, table, outputs))
        {
            return;
        }

        int self = plan.IndexOf(state.Options.Replica);
        bool isNew = table != state.IncarnationDigests![self];
        if (!isNew && state.NowNs < state.BootstrapDeadlineNs)
        {
            return;
        }

        state.IncarnationDigests[self] = table;

        // Back off, because thousands of groups may wait for the same absent member. When that member starts, its own
        // requests announce it at once.
        state.BootstrapRetryNs = long.Clamp(
            2 * state.BootstrapRetryNs, state.Options.HeartbeatNs, 2 * state.Options.ElectionMaxNs);
        state.BootstrapDeadlineNs = state.NowNs + state.BootstrapRetryNs;
        foreach (ConfigurationMember member in plan.Members)
        {
            if (member.Replica != state.Options.Replica)
            {
                ref OutboundMessage message = ref outputs.Send();
                Fill(state, ref message, MessageType.FoundRequest, member.Replica, SelfReport(state, table));
                message.Header = message.Header with { Flags = state.BootstrapFlags };
            }
        }
    }

    /// <summary>Replies with this replica's incarnation or, after bootstrap, with the committed members.</summary>
    internal static ReceiveResult OnRequest(RaftState state, in Message message, Outputs outputs)
    {
        if (!BootstrapBody.TryRead(message.Body, out BootstrapBody body))
        {
            return ReceiveResult.Malformed;
        }

        if (!IsPending(state))
        {
            Configuration agreed = state.Log.Configurations.At(state.CommitIndex);

            // A requester that is not a member must learn that first, because any row of a later epoch ends its wait.
            ulong known = agreed.Find(message.Header.From)?.Incarnation ?? 0;
            if (agreed.Epoch != 0 && (known == 0 ? agreed.IndexOf(message.Header.From) < 0 : known != body.Incarnation))
            {
                var excluded = new BootstrapBody(agreed.Epoch, known, body.Plan, message.Header.From);
                Fill(state, ref outputs.Send(), MessageType.FoundReply, message.Header.From, excluded);
                return ReceiveResult.Accepted;
            }

            foreach (ConfigurationMember member in agreed.Members)
            {
                var row = new BootstrapBody(agreed.Epoch, member.Incarnation, body.Plan, member.Replica);
                ref OutboundMessage reply = ref outputs.Send();
                Fill(state, ref reply, MessageType.FoundReply, message.Header.From, row);
                reply.Header = reply.Header with { Sequence = IdDigest(agreed) };
            }

            return ReceiveResult.Accepted;
        }

        // The sender was configured with different initial members.
        if (body.Plan != PlanDigest(state))
        {
            return ReceiveResult.Stranger;
        }

        int index = state.Options.InitialMembers!.IndexOf(message.Header.From);
        if (index >= 0 && body.Replica == message.Header.From && body.Epoch == 0)
        {
            RecordSelfReport(state, index, body, message.Header.Term);
        }

        BootstrapBody own = SelfReport(state, TableDigest(state));
        Fill(state, ref outputs.Send(), MessageType.FoundReply, message.Header.From, own);
        return ReceiveResult.Accepted;
    }

    /// <summary>Handles a reply, which names the incarnation of one member.</summary>
    internal static ReceiveResult OnReply(RaftState state, in Message message, Outputs outputs)
    {
        if (!BootstrapBody.TryRead(message.Body, out BootstrapBody body))
        {
            return ReceiveResult.Malformed;
        }

        Configuration plan = state.Options.InitialMembers ?? Configuration.None;
        int index = plan.IndexOf(body.Replica);
        bool isAuthoritative = body.Epoch != 0 || body.Replica == message.Header.From;
        if (!IsPending(state) || plan.IndexOf(message.Header.From) < 0 || !isAuthoritative
            || body.Plan != PlanDigest(state))
        {
            return ReceiveResult.Stale;
        }

        if (body.Epoch == 0)
        {
            if (index >= 0)
            {
                RecordSelfReport(state, index, body, message.Header.Term);
            }

            return ReceiveResult.Accepted;
        }

        return AcceptMember(state, index, body, message.Header, outputs);
    }

    /// <summary>Each initial member hears from all the others, so they agree on the highest proposal.</summary>
    private static void ProposeTerm(RaftState state)
    {
        if (state.BootstrapTerm == 0)
        {
            ulong seed = state.Options.Seed ^ state.Options.Incarnation;
            state.BootstrapTerm = HistoryTerms.FirstTerm(state.WallNs, state.Term, seed);
        }
    }

    /// <summary>
    /// Records the incarnation that a member reports for itself, unless some member has bootstrapped.
    /// </summary>
    private static void RecordSelfReport(RaftState state, int index, in BootstrapBody report, ulong term)
    {
        if (!state.HasPeerBootstrapped)
        {
            state.InitialIncarnations![index] = report.Incarnation;
            state.IncarnationDigests![index] = report.Table;
            ProposeTerm(state);
            state.BootstrapTerm = ulong.Max(state.BootstrapTerm, term);
        }
    }

    private static ReceiveResult AcceptMember(
        RaftState state, int index, in BootstrapBody body, in MessageHeader header, Outputs outputs)
    {
        bool isOurs = body.Replica == state.Options.Replica;
        bool mayJoin = state.Options.Backup == 0 || state.IsClusterMember;
        if (!mayJoin && body.Epoch != Configuration.FirstEpoch)
        {
            // This cluster may not come from the replica's backup, so it takes part only as an initial member.
            return ReceiveResult.Stale;
        }

        if (isOurs && body.Incarnation != state.Options.Incarnation)
        {
            // The group has another incarnation of this replica, or none. This one must wait to be added.
            state.RemovedAt = ulong.Max(state.RemovedAt, body.Epoch);
            state.WaitsToJoin = mayJoin;
            return ReceiveResult.Accepted;
        }

        bool isOurPlan = header.MembersDigest == IdDigest(state.Options.InitialMembers!);
        if (body.Epoch != Configuration.FirstEpoch || !isOurPlan)
        {
            // The membership or our plan has changed. The leader's log will supply the members.
            state.WaitsToJoin = true;
            return ReceiveResult.Accepted;
        }

        if (!state.HasPeerBootstrapped)
        {
            state.HasPeerBootstrapped = true;
            state.BootstrapTerm = header.Term;
            Array.Clear(state.InitialIncarnations!);
        }

        if (index >= 0)
        {
            state.InitialIncarnations![index] = body.Incarnation;
        }

        _ = TryComplete(state, TableDigest(state), outputs);
        return ReceiveResult.Accepted;
    }

    /// <summary>
    /// Persists the first configuration once all incarnations are known, and either all initial members agree on them
    /// or one has already bootstrapped.
    /// </summary>
    /// <param name="table">The digest of the incarnations; 0 if some are unknown.</param>
    private static bool TryComplete(RaftState state, uint table, Outputs outputs)
    {
        Configuration plan = state.Options.InitialMembers!;
        ulong[] known = state.InitialIncarnations!;
        if (table == 0 || (!state.HasPeerBootstrapped && !AreAgreed(state, table)))
        {
            return false;
        }

        var members = new ConfigurationMember[known.Length];
        for (int i = 0; i < members.Length; i++)
        {
            members[i] = plan.Members[i] with { Incarnation = known[i] };
        }

        // Written first: a replica that recovers the configuration must also recover the term.
        if (state.BootstrapTerm > state.Term)
        {
            Election.AdoptTerm(state, state.BootstrapTerm, 0, outputs);
        }

        state.Log.Configurations.SetBase(plan.FormedBy(members));
        (state.InitialIncarnations, state.IncarnationDigests) = (null, null);
        ConfigurationRule.Follow(state);
        Durability.WriteBootstrap(state, outputs);
        Election.RestartTimer(state);
        if (state.IsAlone)
        {
            state.ElectionDeadlineNs = state.NowNs;
        }

        return true;
    }

    private static bool AreAgreed(RaftState state, uint table)
    {
        int self = state.Options.InitialMembers!.IndexOf(state.Options.Replica);
        bool agree = true;
        for (int i = 0; i < state.IncarnationDigests!.Length; i++)
        {
            if (((state.ExcusedMembers >> i) & 1) != 0)
            {
                continue;
            }

            agree &= i == self || state.IncarnationDigests[i] == table;
        }

        return agree;
    }

    private static BootstrapBody SelfReport(RaftState state, uint table) =>
        new(0, state.Options.Incarnation, PlanDigest(state), state.Options.Replica, table);

    /// <summary>The digest of all initial members' incarnations; 0 if some are unknown.</summary>
    private static uint TableDigest(RaftState state)
    {
        ulong[] known = state.InitialIncarnations!;
        int self = state.Options.InitialMembers!.IndexOf(state.Options.Replica);
        Invariant.Holds(self >= 0);
        if (!state.HasPeerBootstrapped)
        {
            known[self] = state.Options.Incarnation;
        }

        if (Array.IndexOf(known, 0UL) >= 0)
        {
            return 0;
        }

        // The digest covers the excused members, so only replicas that excuse the same ones agree.
        Span<byte> encoded = stackalloc byte[sizeof(ulong)];
        BinaryPrimitives.WriteUInt64LittleEndian(encoded, state.ExcusedMembers);
        uint digest = state.ExcusedMembers == 0 ? 0 : Crc32C.Compute(encoded);
        foreach (ulong incarnation in known)
        {
            BinaryPrimitives.WriteUInt64LittleEndian(encoded, incarnation);
            digest = Crc32C.Compute(encoded, digest);
        }

        return uint.Max(1, digest);
    }

    /// <summary>The digest of the members' replica IDs; never 0.</summary>
    private static ulong IdDigest(Configuration configuration)
    {
        ulong digest = 0;
        foreach (ConfigurationMember member in configuration.Members)
        {
            digest = unchecked((digest + member.Replica) * 0x9E3779B97F4A7C15UL);
        }

        return ulong.Max(1, digest);
    }

    /// <summary>
    /// The digest of the planned configuration, without incarnations. All initial members must match.
    /// </summary>
    private static ulong PlanDigest(RaftState state)
    {
        if (state.PlanDigest == 0)
        {
            // Bit 32 keeps the digest from being 0, which means not yet computed.
            state.PlanDigest = (1UL << 32) | Crc32C.Compute(ConfigurationBody.ToBytes(state.Options.InitialMembers!));
            state.PlanDigest ^= state.Options.Backup & ~(1UL << 32);
        }

        return state.PlanDigest;
    }

    private static void Fill(
        RaftState state, ref OutboundMessage message, MessageType type, uint replica, in BootstrapBody body)
    {
        // Every message has a term above zero.
        ulong term = ulong.Max(state.Term, IsPending(state) ? state.BootstrapTerm : 0);
        message.Header = state.HeaderTo(type, replica) with { Term = ulong.Max(1, term) };
        body.Write(message.Body);
        message.BodyLength = BootstrapBody.Bytes;
    }
}
