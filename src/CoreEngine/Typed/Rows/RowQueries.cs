using System;
using System.Threading;
using System.Threading.Tasks;
using CoreEngine.IO.Ring;
using CoreEngine.Reads;

namespace CoreEngine.Typed.Rows;

/// <summary>The version of the last local read, while it is still the newest.</summary>
internal sealed record ServedRows(RowVersion Rows, LocalPoint Point);

/// <summary>One call of a query.</summary>
/// <param name="Slot">See <see cref="SlowQueries"/>.</param>
internal readonly record struct RowQuery<TMachine, TArgument, TResult>(
    RowMachine Rows, Func<TMachine, TArgument, TResult> Query, TArgument Argument, int Slot)
{
    internal TResult Run(RowVersion version, long startNs)
    {
        try
        {
            return Rows.Query(version, Query, Argument);
        }
        finally
        {
            Rows.SlowQueries.Record(Slot, startNs);
        }
    }

    internal sealed class AtPoint : IVersionQuery<RowQuery<TMachine, TArgument, TResult>, TResult>
    {
        internal static readonly AtPoint Instance = new();

        public object Capture(RowQuery<TMachine, TArgument, TResult> argument) => argument.Rows.Capture();

        public TResult Read(object version, RowQuery<TMachine, TArgument, TResult> argument) =>
            argument.Run((RowVersion)version, MonotonicClock.Now());
    }
}

/// <summary>Runs the queries of a transactional class beside its commands, and beside each other.</summary>
internal static class RowQueries
{
    /// <summary>Returns the committed version at a read's point.</summary>
    internal static ValueTask<QueryResult<RowVersion>> CaptureAsync(
        Group group, RowMachine rows, Read level, CancellationToken cancellationToken) => group.QueryBetweenBatches(
        static (IStateMachine _, RowMachine it) => it.Capture(), rows, level, cancellationToken);

    /// <summary>A quick local query runs on its caller's thread, and any other where its caller resumes.</summary>
    internal static ValueTask<QueryResult<TResult>> RunAsync<TMachine, TArgument, TResult>(
        Group group, in RowQuery<TMachine, TArgument, TResult> call, Read level, CancellationToken token)
    {
        RowMachine rows = call.Rows;
        if (rows.SlowQueries.IsSlow(call.Slot) && level.TimeoutNs == 0)
        {
            return RunInTurnAsync(group, call, level, token);
        }

        ServedRows? served = level.Level == ReadLevel.Local ? rows.Served : null;
        long startNs = served is null ? 0 : MonotonicClock.Now();
        TimeSpan? age = served?.Point.AgeAt(startNs);
        if (served is not { Point.IsServing: true } || !ReferenceEquals(served, rows.Served))
        {
            var source = QuerySource<IStateMachine, RowQuery<TMachine, TArgument, TResult>, TResult>.Rent(
                RowQuery<TMachine, TArgument, TResult>.AtPoint.Instance, call, level);
            var result = new ValueTask<QueryResult<TResult>>(source, source.Await(token));
            group.Runtime.Inbox.Submit(source);
            return result;
        }

        try
        {
            return new(new QueryResult<TResult>(served.Point.Repeat(age), call.Run(served.Rows, startNs)));
        }
        catch (Exception error)
        {
            // Application code: its caller expects the exception from the task.
            return ValueTask.FromException<QueryResult<TResult>>(error);
        }
    }

    private static async ValueTask<QueryResult<TResult>> RunInTurnAsync<TMachine, TArgument, TResult>(
        Group group, RowQuery<TMachine, TArgument, TResult> call, Read level, CancellationToken token)
    {
        QueryResult<RowVersion> read = await CaptureAsync(group, call.Rows, level, token).ConfigureAwait(false);
        if (!read.IsGranted)
        {
            return new(read.Point, default);
        }

        bool hasTurn = await call.Rows.SlowQueries.TakeTurnAsync(read.Value.Position).ConfigureAwait(false);
        try
        {
            return new(read.Point, call.Run(read.Value, MonotonicClock.Now()));
        }
        finally
        {
            if (hasTurn)
            {
                call.Rows.SlowQueries.EndTurn();
            }
        }
    }
}
