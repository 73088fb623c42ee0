using System.Linq;
using System.Threading.Tasks;
using CoreEngine.IO.Transport;
using CoreEngine.Lifecycle;
using CoreEngine.Loop;
using CoreEngine.Protocol;

namespace CoreEngine.Documents;

/// <summary>Opens the control group when a peer bootstraps it, so that the first document needs a call at only one
/// replica.</summary>
/// <remarks>Runs in the control group's shard.</remarks>
internal sealed class ControlInvitations(IEngineHost host, DocumentOpenings documents) : IShardService
{
    private Task _opening = Task.CompletedTask;

    public bool TrustsPeers => true;

    public void GroupMissing(in FrameHeader header)
    {
        if (header.Group == ControlGroup.Id && _opening.IsCompleted
            && IsInvitation((MessageType)header.Type, header.From))
        {
            // A failure is reported to the first local caller. The peer repeats its message.
            _opening = Task.WhenAny(Task.Run(() => documents.ControlAsync(default)));
        }
    }

    private bool IsInvitation(MessageType type, uint sender) => type switch
    {
        // An older release does not follow, and would leave the group waiting on every replica that did.
        MessageType.FoundRequest => host.Roster.InitialMembers
            .Except([sender, host.Options.Replica]).All(host.Loop.Peers.JoinsControl),

        // The others completed the bootstrap while this replica restarted.
        MessageType.AppendEntries or MessageType.PreVoteRequest => documents.IsStored(ControlGroup.Id),
        _ => false,
    };
}
