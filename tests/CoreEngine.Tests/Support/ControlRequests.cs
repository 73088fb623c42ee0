using System;
using System.Linq;
using System.Text;
using System.Threading;
using System.Threading.Tasks;
using CoreEngine.Documents;
using CoreEngine.Model;
using CoreEngine.Protocol.Crdt.Control;

namespace CoreEngine.Tests.Support;

/// <summary>Talks to the control group in place of a document. Requests are retried until committed.</summary>
internal static class ControlRequests
{
    /// <summary>
    /// Waits until this replica is a member, then requests the actor ID that this incarnation uses in all documents.
    /// This retires the replica's previous actor ID.
    /// </summary>
    /// <returns>
    /// Done with the ID; Fenced if this incarnation may no longer write; Full; None if the group has ended.
    /// </returns>
    /// <exception cref="OperationCanceledException">The wait was cancelled.</exception>
    internal static async ValueTask<ControlReply> AssignAsync(
        this ControlGroup control, ulong incarnation, CancellationToken cancellationToken)
    {
        uint replica = control.Group.Runtime.EngineOptions.Replica;
        ulong applied = control.Group.Frontiers.Applied;
        while (!await control.IsMemberAsync(replica, cancellationToken))
        {
            await control.Group.WaitAsync(Frontier.Applied, applied + 1, cancellationToken);
            applied = control.Group.Frontiers.Applied;
        }

        return await control.RequestAsync(ControlCommand.Assign(replica, incarnation), cancellationToken);
    }

    /// <summary>Registers a document's ID and name. Replies NameTaken if another document has the ID.</summary>
    internal static ValueTask<ControlReply> RegisterAsync(
        this ControlGroup control, uint document, string name, CancellationToken cancellationToken) =>
        control.RequestAsync(ControlCommand.Document(document, Encoding.UTF8.GetBytes(name)), cancellationToken);

    /// <summary>Reports this replica's progress on a document. Call it when that has changed.</summary>
    internal static ValueTask<ControlReply> ReportAsync(
        this ControlGroup control, in ControlReport report, CancellationToken cancellationToken) =>
        control.RequestAsync(ControlCommand.Report(report), cancellationToken);

    /// <summary>Returns a document's control updates after a log index, or null if there are none.</summary>
    /// <param name="since">The control log index up to which the document has consumed updates.</param>
    /// <param name="wanted">An index that the document must reach, even by an empty update.</param>
    internal static async ValueTask<byte[]?> UpdatesAsync(
        this ControlGroup control, uint document, ulong since, ulong wanted, CancellationToken cancellationToken)
    {
        QueryResult<byte[]?> updates = await control.Group
            .QueryAsync<ControlMachine, (uint Document, ulong Since, ulong Wanted), byte[]?>(
                static (machine, args) => machine.State.Find(args.Document) is { } found
                    ? ControlUpdates.Since(found, args.Since, machine.State.Index, ControlUpdates.BytesMax, args.Wanted)
                    : null,
                (document, since, wanted),
                Read.Local,
                cancellationToken);
        return updates.IsGranted ? updates.Value : null;
    }

    private static async ValueTask<ControlReply> RequestAsync(
        this ControlGroup control, ReadOnlyMemory<byte> command, CancellationToken cancellationToken)
    {
        byte[] reply = new byte[ControlReply.Bytes];
        TimeSpan pause = control.Group.Runtime.EngineOptions.Heartbeat;
        while (true)
        {
            Receipt receipt = await control.Group.ProposeAsync(command.Span, reply, cancellationToken);
            if (receipt.Outcome == Outcome.Committed)
            {
                return ControlReply.Read(reply);
            }

            if (receipt.Refusal.Code is RefusalCode.GroupFaulted or RefusalCode.Closing
                || control.Group.Runtime.IsClosing || control.Group.Fault is not null)
            {
                return default;
            }

            // A refusal can be immediate, so pause to avoid a busy loop.
            await Ambient.Delay(pause, cancellationToken);
        }
    }

    private static async ValueTask<bool> IsMemberAsync(
        this ControlGroup control, uint replica, CancellationToken cancellationToken)
    {
        QueryResult<bool> seen = await control.Group.QueryAsync<ControlMachine, uint, bool>(
            static (machine, id) => machine.State.Members.ToArray().Any(member => member.Replica == id),
            replica,
            Read.Local,
            cancellationToken);
        return seen.IsGranted && seen.Value;
    }
}
