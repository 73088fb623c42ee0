using System;
using System.Threading;
using System.Threading.Tasks;
using CoreEngine.Context;
using CoreEngine.Model;
using CoreEngine.Model.Guarantees;
using CoreEngine.Protocol.Crdt;

namespace CoreEngine.Documents;

/// <summary>One read of a document's object. Thread-safe.</summary>
/// <param name="Path">The object; empty for the top level.</param>
/// <param name="Reader">Gets the entries, the object's row (-1 if it is empty or hidden) and the argument.</param>
internal readonly record struct ObjectRead<TArgument, T>(
    DocumentReplication Document,
    Group Log,
    byte[] Path,
    TArgument Argument,
    Func<DotStore, int, TArgument, T> Reader,
    DocumentRead Level,
    CancellationToken CancellationToken)
    : ICallStep<QueryResult<Reading<T>>, Reading<T>>, ICallStep<WaitResult, Reading<T>>
{
    /// <summary>Null for a numbered document.</summary>
    internal DocumentScope? Scope { get; init; }

    /// <summary>The wait for <see cref="Level"/> is over.</summary>
    private bool HasWaited { get; init; }

    private bool NeedsPeers => Level.Token.IsValid || Level.Replicas > 1;

    /// <summary>Whether the local state alone can show that the level is satisfied.</summary>
    private bool IsLocal => Level.Replicas <= 1 && !CancellationToken.IsCancellationRequested
        && (!Level.Token.IsValid || Level.Token.Document == Log.Number);

    /// <summary>Reads on the caller's thread, unless changes are being applied. <see cref="Reader"/> must be short,
    /// must change nothing and must run no application code.</summary>
    internal ValueTask<Reading<T>> PeekAsync()
    {
        DocumentMachine machine = Document.Machine;
        GroupContext context = Document.Log.Context;
        if (!IsLocal || context.IsStopped(out _) || !machine.Gate.TryEnterRead())
        {
            return QueryAsync();
        }

        var start = context.Monitor?.BeginRead() ?? default;
        Reading<T> reading;
        try
        {
            reading = Evaluate(machine);
        }
        finally
        {
            machine.Gate.ExitRead();
        }

        if (reading.Refusal.Code == RefusalCode.Behind)
        {
            return WaitAsync();
        }

        if (start.IsSampled)
        {
            context.Monitor!.EndRead(Log.Name, start, ReadLevel.Local, reading.Refusal.Code, Log.Frontiers.Applied);
        }

        return new ValueTask<Reading<T>>(reading);
    }

    /// <summary>Reads between two batches of changes, on the thread that applies them.</summary>
    internal ValueTask<Reading<T>> QueryAsync() => IsLocal || HasWaited
        ? PooledCall<ObjectRead<TArgument, T>, QueryResult<Reading<T>>, Reading<T>>.Start(
            Log.QueryAsync(
                static (DocumentMachine machine, ObjectRead<TArgument, T> read) => read.Evaluate(machine),
                this,
                Read.Local,
                CancellationToken),
            this)
        : WaitAsync();

    public ValueTask<Reading<T>> FinishAsync(in QueryResult<Reading<T>> first)
    {
        if (first.Point.IsGranted)
        {
            return first.Value.Refusal.Code == RefusalCode.Behind ? WaitAsync() : new(first.Value);
        }

        bool isServed = first.Point.Refusal.Code == RefusalCode.GroupFaulted && Document.IsReadOnly && !NeedsPeers;
        return isServed ? ReadStoppedAsync() : new ValueTask<Reading<T>>(Refused(first.Point.Refusal));
    }

    public ValueTask<Reading<T>> FinishAsync(in WaitResult first) => first.Refusal.Code == RefusalCode.None
        ? (this with { HasWaited = true }).QueryAsync()
        : new ValueTask<Reading<T>>(Refused(first.Refusal));

    private static Reading<T> Refused(Refusal refusal) => new(default, default, Guarantee.Bottom, refusal);

    private Reading<T> Evaluate(DocumentMachine machine) =>
        Scope?.Ended is { Code: not RefusalCode.None } ended ? Refused(ended)
        : !Level.Token.IsValid || HasWaited
            || (Level.Token.History == Document.History && Level.Token.IsCoveredBy(machine.State.Vector))
            ? new Reading<T>(
                ValueIn(machine.State.Store),
                new DocumentToken(Log.Number, machine.FreezeVector()) { History = Document.History },
                Level.Token.IsValid ? Guarantee.DocumentSession : Guarantee.DocumentWrite,
                default)
            : Refused(new Refusal(RefusalCode.Behind));

    private T ValueIn(DotStore store) =>
        Reader(store, Path.Length == 0 ? 0 : DocumentView.RowOf(store, Path), Argument);

    private ValueTask<Reading<T>> WaitAsync() => CancellationToken.IsCancellationRequested
        ? ValueTask.FromCanceled<Reading<T>>(CancellationToken)
        : PooledCall<ObjectRead<TArgument, T>, WaitResult, Reading<T>>.Start(
            Document.Waits.StateAsync(Level, CancellationToken), this);

    /// <summary>Gives no token and no guarantee: no other replica will ever have this state.</summary>
    private async ValueTask<Reading<T>> ReadStoppedAsync()
    {
        ObjectRead<TArgument, T> read = this;
        T value = await Document.InspectAsync(() => read.ValueIn(read.Document.Machine.State.Store), CancellationToken)
            .ConfigureAwait(false);
        return new Reading<T>(value, default, Guarantee.Bottom, default);
    }
}
