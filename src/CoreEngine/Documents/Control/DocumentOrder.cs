using System.Numerics;
using System.Threading;
using System.Threading.Tasks;
using CoreEngine.Model;
using CoreEngine.Protocol.Crdt;
using CoreEngine.Protocol.Crdt.Control;
using CoreEngine.Protocol.Time;
using CoreEngine.Protocol.Wire;

namespace CoreEngine.Documents;

/// <summary>
/// Commits ordered changes through the control group with optimistic concurrency: evaluates a change on the latest
/// ordered state, and again if another change commits first.
/// </summary>
/// <remarks>Thread-safe. A replica's changes run one at a time, so they do not conflict with each other.</remarks>
internal sealed class DocumentOrder(Group log, DocumentReplication document, Group control)
{
    internal const int WaitingMax = 1024;

    /// <summary>A change that loses to this many concurrent changes in a row is refused.</summary>
    private const int AttemptsMax = 64;

    private readonly Lock _gate = new();
    private Task _last = Task.CompletedTask;
    private int _waiting;

    /// <summary>Why the previous change failed, if the cluster was unavailable; otherwise default.</summary>
    private Refusal _unavailable;

    internal async ValueTask<DocumentReceipt> CommitAsync(
        Document owner, byte[] operations, DocumentCondition? condition, CancellationToken cancellationToken)
    {
        if (owner.Ended is { Code: not RefusalCode.None } refusal)
        {
            return Refused(refusal);
        }

        var ended = new TaskCompletionSource(TaskCreationOptions.RunContinuationsAsynchronously);
        Task before;
        lock (_gate)
        {
            if (_waiting == WaitingMax)
            {
                return Refused(new Refusal(RefusalCode.QueueFull, WaitingMax));
            }

            _waiting++;
            before = _last;
            _last = ended.Task;
        }

        try
        {
            long deadlineNs = document.Loop.Shard.FreshNow() + document.Loop.Shard.ProposalTimeoutNs;
            await before.WaitAsync(cancellationToken).ConfigureAwait(false);
            if (_unavailable.Code != RefusalCode.None && document.Loop.Shard.FreshNow() >= deadlineNs)
            {
                // Otherwise each queued change would add its own timeout to the wait of all later ones.
                return Refused(_unavailable);
            }

            DocumentReceipt receipt = await TryAsync(new Attempt(owner, operations, condition), cancellationToken)
                .ConfigureAwait(false);
            _unavailable = receipt.Refusal.Code is RefusalCode.NoLeader or RefusalCode.NoQuorum or RefusalCode.Behind
                ? receipt.Refusal
                : default;
            return receipt;
        }
        finally
        {
            _ = EndAsync(before, ended);
        }
    }

    /// <summary>
    /// Leaves the queue, but only after the predecessor, so that a cancelled call keeps the order intact.
    /// </summary>
    private async Task EndAsync(Task before, TaskCompletionSource ended)
    {
        await before.ConfigureAwait(false);
        lock (_gate)
        {
            _waiting--;
        }

        ended.SetResult();
    }

    private async ValueTask<DocumentReceipt> TryAsync(Attempt attempt, CancellationToken cancellationToken)
    {
        byte[] reply = new byte[ControlReply.Bytes];
        ControlReply verdict = default;
        for (int tries = 0; tries < AttemptsMax; tries++)
        {
            Refusal refusal = await EvaluateAsync(attempt, verdict.Value, cancellationToken).ConfigureAwait(false);
            if (refusal.Code != RefusalCode.None)
            {
                return Refused(refusal);
            }

            Receipt receipt = await ControlGroup.OrderAsync(
                control, document.Id, attempt.Change!, reply, cancellationToken).ConfigureAwait(false);
            if (receipt.Outcome != Outcome.Committed)
            {
                return new DocumentReceipt { Outcome = receipt.Outcome, Refusal = receipt.Refusal };
            }

            verdict = ControlReply.Read(reply);
            if (verdict.Verdict == ControlVerdict.Done)
            {
                return await AwaitVisibleAsync(attempt, receipt, verdict.Value, cancellationToken)
                    .ConfigureAwait(false);
            }

            if (verdict.Verdict != ControlVerdict.Stale)
            {
                return Refused(new Refusal(CodeOf(verdict.Verdict), verdict.Value));
            }
        }

        return Refused(new Refusal(RefusalCode.OrderContended, AttemptsMax));
    }

    /// <summary>Evaluates the change on a state that includes all earlier ordered changes.</summary>
    /// <param name="wanted">The ordered event that the previous attempt lacked, or 0.</param>
    private async ValueTask<Refusal> EvaluateAsync(
        Attempt attempt, ulong wanted, CancellationToken cancellationToken)
    {
        QueryResult<ulong> newest = await ControlGroup.LastOrderAsync(
            control, document.Id, cancellationToken).ConfigureAwait(false);
        if (!newest.Point.IsGranted)
        {
            return newest.Point.Refusal;
        }

        ulong last = ulong.Max(newest.Value, wanted);
        DocumentToken shown = document.TokenOf(last == 0 ? default : new Dot(0, last));
        Refusal refusal = await document.ReachAsync(DocumentRead.AtLeast(shown), cancellationToken)
            .ConfigureAwait(false);
        if (refusal.Code != RefusalCode.None)
        {
            return refusal;
        }

        QueryResult<Refusal> made = await log.QueryAsync(
            static (DocumentMachine machine, (Attempt Attempt, DocumentReplication Document) args) =>
                args.Attempt.Evaluate(machine.State, args.Document),
            (attempt, document),
            Read.Local,
            cancellationToken).ConfigureAwait(false);
        refusal = made.Point.IsGranted ? made.Value : made.Point.Refusal;
        if (refusal.Code != RefusalCode.None || !attempt.Own.IsValid)
        {
            return refusal;
        }

        // Every replica needs the change's local dependencies to apply it, so a majority must have them first.
        WaitResult held = await document.Waits
            .CopiesAsync(document.TokenOf(attempt.Own), CopyQuorum.Majority, CopyWait.Fresh, cancellationToken)
            .ConfigureAwait(false);
        return held.Refusal.Code != RefusalCode.None
            ? new Refusal(RefusalCode.NoQuorum, (ulong)(document.Loop.Shard.ProposalTimeoutNs / 1_000_000))
            : default;
    }

    /// <summary>Builds a committed change's receipt, and waits for the change to become visible locally.</summary>
    private async ValueTask<DocumentReceipt> AwaitVisibleAsync(
        Attempt attempt, Receipt receipt, ulong last, CancellationToken cancellationToken)
    {
        var made = new DocumentReceipt
        {
            Outcome = Outcome.Committed,
            Coordinate = new DagCoordinate(document.Id, new Dot(0, last)),
            History = document.History,
            BootId = document.Log.Context.BootId,
            Result = attempt.Result,
            Sum = attempt.Sum,
            Copies = BitOperations.PopCount(receipt.Certificate.Voters),
            Medium = receipt.Medium,
            Certificate = receipt.Certificate,
        };
        _ = await document.ReachAsync(DocumentRead.AtLeast(made.Token), cancellationToken).ConfigureAwait(false);
        return made;
    }

    private static DocumentReceipt Refused(Refusal refusal) => new() { Outcome = Outcome.Refused, Refusal = refusal };

    private static RefusalCode CodeOf(ControlVerdict verdict) => verdict switch
    {
        ControlVerdict.Full => RefusalCode.QueueFull,
        ControlVerdict.FutureStamp => RefusalCode.ClockAhead,
        _ => RefusalCode.OperationMalformed,
    };

    /// <summary>One change and the result of its latest evaluation.</summary>
    private sealed class Attempt(Document owner, byte[] operations, DocumentCondition? condition)
    {
        internal OrderedChange? Change { get; private set; }

        /// <summary>The latest local event that the change depends on; not valid if there is none.</summary>
        internal Dot Own { get; private set; }

        /// <summary>The first operation's result.</summary>
        internal long Result { get; private set; }

        /// <summary>The sum of all operations' results.</summary>
        internal long Sum { get; private set; }

        /// <summary>Evaluates the condition and the change. Call only inside a query.</summary>
        internal Refusal Evaluate(DocumentState state, DocumentReplication document)
        {
            if (owner.Ended is { Code: not RefusalCode.None } ended)
            {
                return ended;
            }

            if (condition is not null && !condition(new DocumentView(state, owner.Identity)))
            {
                return new Refusal(RefusalCode.ConditionFailed);
            }

            var results = new ByteBuffer(64);
            var clock = new HybridClock(state.MaxTimestamp);

            // The change is applied and then rolled back, which no reader may see.
            document.Machine.Gate.EnterWrite();
            OperationRefusal refusal = state.PrepareOrdered(
                operations,
                clock.Next(document.Loop.Shard.WallNs),
                results,
                out OrderedChange? change,
                document.Rights.Locked,
                document.WallTimestamp());
            document.Machine.Gate.ExitWrite();
            Change = change;
            Own = state.Actor == 0 ? default : new Dot(state.Actor, state.Vector[state.Actor]);
            (Result, Sum) = ChangeResults.Summarize(operations, results.Written);
            return refusal == OperationRefusal.None ? default : new Refusal(DocumentCall.CodeOf(refusal));
        }
    }
}
