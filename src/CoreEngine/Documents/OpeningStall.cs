using System.Linq;
using CoreEngine.Loop;
using CoreEngine.Protocol.Crdt.Control;

namespace CoreEngine.Documents;

/// <summary>Explains why opening a document makes no progress. Shard thread only.</summary>
internal static class OpeningStall
{
    /// <summary>The cause and remedies of <see cref="ControlClient.AwaitsAllMembers"/>.</summary>
    internal const string NeedsActorId = "This replica needs a new actor ID, for which every member must have the "
        + "document open. Start or remove those that are down. If all were restored from snapshots of their volumes, "
        + "restore them again and start the newest copy first.";

    /// <param name="document">Null until the document's log is recovered.</param>
    internal static string Explain(EngineLoop loop, Group control, DocumentReplication? document)
    {
        if (loop.Shard.IsLogFull)
        {
            return "The disk is full: free some space.";
        }

        ControlState state = ((ControlMachine)control.Runtime.Machine).State;
        uint[] members = [.. state.Members.ToArray().Select(static member => member.Replica)];
        if (!members.Contains(loop.Shard.Replica) && (members.Length > 0 || loop.Shard.Options.Join))
        {
            return $"Replica {loop.Shard.Replica} is not a member: add it with 'coreengine admin add' "
                + "(Engine.ChangeReplicasAsync) at another replica.";
        }

        bool isLeftOut = control.Members.IsRemoved
            || loop.Shard.Roster?.InitialMembers.Contains(loop.Shard.Replica) == false;
        if (control.Runtime.Configuration.Epoch == 0 && isLeftOut)
        {
            return $"Replica {loop.Shard.Replica} is not a member of the control group, which forms from the cluster's "
                + "voters, without learners. Open a document at every voter, then add this replica there with "
                + "Document.Control.AddLearnerAsync or ChangeMembersAsync.";
        }

        uint[] peers = members.Length > 0
            ? [.. members.Where(member => member != loop.Shard.Replica)]
            : [.. loop.Shard.Options.Peers.Select(static peer => peer.Replica)];
        uint[] down = [.. peers.Where(peer => !loop.Peers.IsLinked(peer))];
        string need = control.Runtime.Configuration.Epoch == 0
            ? "The cluster's first document needs every initial member to be running, or a majority while a group is "
                + "open. For a numbered one, each must also open a document."
            : document is { ControlClient.AwaitsAllMembers: true }
            ? NeedsActorId
            : "This opening needs a majority of the members, and one that has the document's data.";
        string stall = control.ExplainProgress().Statement;
        return need + (down.Length > 0 ? $" Unreachable: {List(down)}." : $" Connected: {List(peers)}.")
            + (stall.Length > 0 ? $" Control group: {stall.TrimEnd('.')}." : "");
    }

    private static string List(uint[] replicas) =>
        replicas.Length == 0 ? "none" : string.Join(", ", replicas.Select(static replica => $"replica {replica}"));
}
