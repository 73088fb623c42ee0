using System;
using System.Threading.Tasks;
using CoreEngine.IO.Transport;
using CoreEngine.Protocol;
using CoreEngine.Simulation;

namespace CoreEngine.Scenarios;

/// <summary>Raft S31: replicas that begin anew under an old number, and members that were away
/// meanwhile.</summary>
internal static class LifeScenarios
{
    /// <summary>A member was away while another one got a new life, and that one leads when it is back: whom it hears
    /// tells it that the group has agreed on that life, and it follows.</summary>
    internal static void AwayWhileReplaced(ulong seed)
    {
        using Script script = LedByNewLife(seed);
        ulong term = script[1].Core.Term;
        Receipt last = script.Commit(1);
        script.World.Network.Heal();
        script.Until(
            () => script[4].Core.Leader == 1 && script[4].Runtime.Frontiers.Applied >= last.Coordinate.Index,
            "the member that was away follows the new life");
        script.Holds(script[1].IsLeader && script[1].Core.Term == term, $"it took a change of leaders");
        script.Restart(4);
        _ = script.Commit(1);
        script.UntilEqual();
    }

    /// <summary>A member was away while another one got a new life, and whom it hears has come back itself: it does not
    /// know yet that the life was agreed on. Only the new life can lead, and only with the vote of the one that was
    /// away: it speaks for itself.</summary>
    internal static void AwayAndNobodyElseKnows(ulong seed)
    {
        using Script script = LedByNewLife(seed);
        ulong before = script.Commit(1).Coordinate.Index;
        script.EntriesOnlyTo(3);
        Task<Receipt> last = script[1].ProposeAsync(script.World.NextValue());
        script.Until(() => script[3].Core.Frontiers.Durable > before, "two have the last entry");
        script[3].PowerCut();
        script[2].Kill();
        script.Until(() => !script[1].IsLeader, "the leader has no quorum");
        script[2].Start();
        script.Holds(script[2].Core.LastIndex < script[1].Core.LastIndex, $"replica 2 could lead as well");
        script.Holds(script[2].Core.CommitIndex < script[2].Core.ConfigEpoch, $"replica 2 knows what is committed");
        script.EntriesToAll();
        script.OnlyCandidate(0);
        script.World.Network.Heal();
        script.Until(() => script[1].IsLeader && script[4].Core.Leader == 1, "the new life is elected");
        script.Until(() => last.IsCompleted, "what it had begun ends");
        script[3].Start();
        script.UntilEqual();
    }

    /// <summary>The same before the group has agreed on the new life: nobody's word makes it count.</summary>
    internal static void LifeNotAgreedOn(ulong seed)
    {
        using Script script = ReplacedWhileAway(seed);
        script.EntriesOnlyTo(2);
        ulong index = script[2].Core.LastIndex;
        Task<MembershipOutcome> change = script[2].ChangeAsync(ChangeScenarios.Add(1));
        script.Until(() => script[2].Core.Frontiers.Durable > index, "the leader alone holds the change");
        int asked = 0;
        _ = script.Rule((in FrameHeader header, ReadOnlySpan<byte> _) =>
        {
            asked += Frames.Is(header, MessageType.LifeRequest) && header.From == 4 ? 1 : 0;
            return FrameFate.Pass;
        });
        script.World.Network.Heal();
        script.Throughout(
            2 * Script.Second,
            () => !script[4].PeersMet.IsAccepted(1, script[1].Incarnation),
            "nobody's word makes a life count that the group has not agreed on");
        script.Holds(asked > 0, $"replica 4 has asked nobody");
        script.Holds(!change.IsCompleted, $"the change was agreed on");
        script.EntriesToAll();
        script.Until(() => change.IsCompleted, "the change ends");
        script.UntilEqual();
    }

    /// <summary>A member was away while all others were replaced, under their old numbers: nobody is left whom it
    /// knows. The new ones speak for themselves, for their group names it too; it follows them and counts.</summary>
    internal static void AwayWhileAllWereReplaced(ulong seed)
    {
        using Script script = ChangeScenarios.Begun(seed, founders: 3, replicas: 5);
        MemberScenarios.Demand(script, script.Change(1, ChangeScenarios.Add(4, 5)));
        script.UntilEqual();
        script[3].Kill();
        foreach (uint replaced in new uint[] { 1, 2 })
        {
            script.Elect(4);
            MemberScenarios.Demand(script, script.Change(4, ChangeScenarios.Remove(replaced)));
            script[replaced].Kill();
            script[replaced].FormatToJoin();
            script[replaced].Start();
            MemberScenarios.Demand(script, script.Change(4, ChangeScenarios.Add(replaced)));
            script.UntilEqual();
        }

        script.Elect(1);
        MemberScenarios.Demand(script, script.Change(1, new MembershipChange { Remove = [4, 5] }));
        script[4].Kill();
        script[5].Kill();
        Receipt last = script.Commit(1);
        ulong term = script[1].Core.Term;
        script[3].Start();
        script.Until(
            () => script[3].Core.Leader == 1 && script[3].Runtime.Frontiers.Applied >= last.Coordinate.Index,
            "the member that was away follows those who replaced all whom it knew");
        script.Holds(script[1].IsLeader && script[1].Core.Term == term, $"it took a change of leaders");
        script[2].Kill();
        _ = script.Commit(1);
        script.UntilEqual();
    }

    /// <summary>The guard behind it: two of three lose their disks and are formatted anew under their numbers. No group
    /// has agreed on them, and the third, which hears nobody else, does not count on them.</summary>
    internal static void WipedOnesSpeakForNobody(ulong seed)
    {
        using Script script = ChangeScenarios.Begun(seed, founders: 3, replicas: 3);
        _ = script.Commit(1);
        script.UntilEqual();
        script.OnlyCandidate(0);
        foreach (uint wiped in new uint[] { 1, 2 })
        {
            script[wiped].Kill();
            script[wiped].FormatToJoin();
            script[wiped].Start();
        }

        int asked = 0;
        _ = script.Rule((in FrameHeader header, ReadOnlySpan<byte> _) =>
        {
            asked += Frames.Is(header, MessageType.LifeRequest) && header.From == 3 ? 1 : 0;
            return FrameFate.Pass;
        });
        script.Throughout(
            5 * Script.Second,
            () => script.Leaders() == 0 && !script[3].PeersMet.IsAccepted(1, script[1].Incarnation)
                && !script[3].PeersMet.IsAccepted(2, script[2].Incarnation),
            "nobody counts on a wiped directory");
        script.Holds(asked > 0, $"replica 3 has asked nobody");
    }

    /// <summary>Four founders; 4 is away while 2 leads, 1 is removed and begins anew, not added yet.</summary>
    private static Script ReplacedWhileAway(ulong seed)
    {
        Script script = ChangeScenarios.Begun(seed, founders: 4, replicas: 4);
        script.Elect(2);
        script.UntilEqual();
        foreach (uint other in new uint[] { 1, 2, 3 })
        {
            script.Cut(4, other);
        }

        script.OnlyCandidate(2);
        MemberScenarios.Demand(script, script.Change(2, ChangeScenarios.Remove(1)));
        script[1].Kill();
        script[1].FormatToJoin();
        script[1].Start();
        return script;
    }

    /// <summary>The same, and 1 is added under its new life and leads.</summary>
    private static Script LedByNewLife(ulong seed)
    {
        Script script = ReplacedWhileAway(seed);
        MemberScenarios.Demand(script, script.Change(2, ChangeScenarios.Add(1)));
        ulong held = script[2].Core.LastIndex;
        script.Until(() => script[1].Core.Frontiers.Durable >= held, "the new life holds the log");
        script.Elect(1);
        return script;
    }
}
