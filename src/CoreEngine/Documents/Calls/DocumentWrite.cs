using System;
using System.Threading;
using System.Threading.Tasks;
using CoreEngine.Model;
using CoreEngine.Protocol.Crdt;

namespace CoreEngine.Documents;

/// <summary>Takes one unordered change through the document's log to its receipt.</summary>
internal readonly struct DocumentWrite(
    DocumentReplication document, Group log, DocumentCall call, int copies, CancellationToken cancellationToken)
    : ICallStep<Receipt, DocumentReceipt>
{
    /// <param name="operations">Copied before the call returns.</param>
    internal ValueTask<DocumentReceipt> StartAsync(ReadOnlySpan<byte> operations)
    {
        if (document.Departure is { Code: not RefusalCode.None } departure)
        {
            call.Return();
            return new(new DocumentReceipt { Outcome = Outcome.Refused, Refusal = departure });
        }

        DocumentLog.WriteOperations(call.Command, operations, document.WallTimestamp());
        return document.Rights.Allows(operations) ? ProposeAsync() : RenewLeaseAsync();
    }

    public ValueTask<DocumentReceipt> FinishAsync(in Receipt first)
    {
        DocumentReceipt made = call.ToReceipt(document, first);
        bool threw = first.Outcome == Outcome.Committed && call.Effect == ChangeEffect.TypeThrew;
        bool hasRunType = made.Outcome == Outcome.Acknowledged && call.HasRunType;

        // The lease may have ended while the process or its disk was paused.
        bool isPromised = document.Rights.AllowedUntilNow(DocumentLog.OperationsOf(call.Command.Written));
        call.Return();
        if (document.Departure is { Code: not RefusalCode.None } departure && made.Outcome == Outcome.Acknowledged)
        {
            return new(made with { Outcome = Outcome.Unknown, Refusal = departure });
        }

        if (!isPromised && made.Outcome == Outcome.Acknowledged)
        {
            return new(made with { Outcome = Outcome.Unknown, Refusal = new Refusal(RefusalCode.RightsExpired) });
        }

        return threw ? SnapshotAsync(made, first.Coordinate.Index)
            : hasRunType ? RecordSuccessAsync(made, first.Coordinate.Index)
            : copies > 1 && made.Outcome == Outcome.Acknowledged ? AwaitCopiesAsync(made)
            : new ValueTask<DocumentReceipt>(made);
    }

    /// <summary>Always waits for the local disk: only then is the change applied and its outcome known.</summary>
    private ValueTask<DocumentReceipt> ProposeAsync() => PooledCall<DocumentWrite, Receipt, DocumentReceipt>.Start(
        log.ProposeAsync(call.Command.Written, Durability.QuorumDurable, call.Reply, cancellationToken), this);

    /// <summary>The change takes from a bounded counter, and the lease on the rights has run out.</summary>
    private async ValueTask<DocumentReceipt> RenewLeaseAsync()
    {
        if (await document.Rights.RenewAsync().WaitAsync(cancellationToken).ConfigureAwait(false))
        {
            return await ProposeAsync().ConfigureAwait(false);
        }

        call.Return();
        return new DocumentReceipt
        {
            Outcome = Outcome.Refused,
            Refusal = new Refusal(log.Runtime.IsClosing ? RefusalCode.Closing : RefusalCode.RightsExpired),
        };
    }

    /// <summary>A custom type might not throw again on replay, and the refused change would then take effect.</summary>
    private async ValueTask<DocumentReceipt> SnapshotAsync(DocumentReceipt made, ulong index)
    {
        SnapshotResult snapshot = await log.SnapshotAsync(cancellationToken).ConfigureAwait(false);
        if (snapshot.IsTaken && snapshot.Index < index)
        {
            snapshot = await log.SnapshotAsync(cancellationToken).ConfigureAwait(false);
        }

        return snapshot.IsTaken ? made : made with { Outcome = Outcome.Unknown };
    }

    /// <summary>A custom type might throw on replay, and without this record the change would then count as refused.
    /// The peers receive the change meanwhile.</summary>
    private async ValueTask<DocumentReceipt> RecordSuccessAsync(DocumentReceipt made, ulong index)
    {
        Receipt recorded = await log.ProposeAsync(
            TypeReplayGuard.Write(stackalloc byte[TypeReplayGuard.RecordBytes], index, index),
            Durability.QuorumDurable,
            default,
            cancellationToken).ConfigureAwait(false);
        return recorded.Outcome != Outcome.Committed
            ? made with { Outcome = Outcome.Unknown, Refusal = recorded.Refusal }
            : copies > 1 ? await AwaitCopiesAsync(made).ConfigureAwait(false)
            : made;
    }

    private ValueTask<DocumentReceipt> AwaitCopiesAsync(in DocumentReceipt made) =>
        new CopiesStep(document, made).StartAsync(made.Token, copies, CopyWait.Fresh, cancellationToken);
}
