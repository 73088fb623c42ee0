using System;
using System.Threading;
using System.Threading.Tasks;
using CoreEngine.Model;
using CoreEngine.Protocol.Crdt;

namespace CoreEngine.Documents;

/// <summary>Refuses a grant to an actor that does not exist, whose rights nobody could spend or reclaim.</summary>
/// <remarks>It runs before the change is logged, because a replay must not depend on the control group.</remarks>
internal static class GrantCheck
{
    /// <summary>An ID beyond the limit is left to the counter, which refuses it as malformed.</summary>
    internal static bool IsNeeded(Group control, DocumentChange change)
    {
        if (change.HighestRecipient is 0 or > CrdtLimits.ActorsMax)
        {
            return false;
        }

        var machine = (ControlMachine)control.Runtime.Machine;
        lock (machine.Gate)
        {
            return change.HighestRecipient > machine.State.Actors.Count;
        }
    }

    /// <summary>Asks a majority first, because this replica may not have heard of a new actor yet.</summary>
    internal static async ValueTask<DocumentReceipt> CommitAsync(
        Group control,
        DocumentChange change,
        Func<byte[], ValueTask<DocumentReceipt>> commit,
        CancellationToken cancellationToken)
    {
        int recipient = change.HighestRecipient;
        byte[] operations = change.Operations.ToArray();
        QueryResult<bool> exists = await control.QueryAsync(
            static (ControlMachine machine, int actor) => actor <= machine.State.Actors.Count,
            recipient,
            Read.Linearizable,
            cancellationToken).ConfigureAwait(false);
        if (exists.IsGranted && exists.Value)
        {
            return await commit(operations).ConfigureAwait(false);
        }

        Refusal refusal = exists.IsGranted ? new(RefusalCode.NoSuchActor, (ulong)recipient) : exists.Point.Refusal;
        return new DocumentReceipt { Outcome = Outcome.Refused, Refusal = refusal };
    }
}
