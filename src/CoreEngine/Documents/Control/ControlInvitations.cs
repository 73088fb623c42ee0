using System.Threading.Tasks;
using CoreEngine.IO.Transport;
using CoreEngine.Loop;
using CoreEngine.Members.Records;
using CoreEngine.Protocol;
using CoreEngine.Raft;

namespace CoreEngine.Documents;

/// <summary>Opens the control group when a peer bootstraps it for named documents, so that the first one needs a
/// call at only one replica.</summary>
/// <remarks>Runs in the control group's shard. A numbered document invites nobody: it is stored only where it is
/// opened, so a release that adds the first one must be on every replica before it takes a change.</remarks>
internal sealed class ControlInvitations(DocumentOpenings documents, Roster roster) : IShardService
{
    private const ushort InvitesFlag = 1;

    private Task _opening = Task.CompletedTask;

    public bool TrustsPeers => true;

    /// <summary>Any thread: invites the other initial members, unless the group has formed.</summary>
    internal static void Send(EngineLoop loop, GroupRuntime control) =>
        loop.Post(() => RaftDriver.Of(control).FlagBootstrap(InvitesFlag), static () => { });

    public void GroupMissing(in FrameHeader header)
    {
        if (header.Group == ControlGroup.Id && _opening.IsCompleted && IsInvitation(header))
        {
            // A failure is reported to the first local caller. The peer repeats its message.
            _opening = Task.WhenAny(Task.Run(() => documents.ControlAsync(default)));
        }
    }

    private bool IsInvitation(in FrameHeader header) => (MessageType)header.Type switch
    {
        MessageType.FoundRequest => (header.Flags & InvitesFlag) != 0,

        // The others completed the bootstrap while this replica restarted, or was down.
        MessageType.AppendEntries or MessageType.PreVoteRequest =>
            documents.IsStored(ControlGroup.Id) || roster.Record.Current.Entry is EntryPhase.Member or EntryPhase.Added,
        _ => false,
    };
}
