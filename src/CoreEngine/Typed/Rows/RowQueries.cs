using System;
using System.Threading;
using System.Threading.Tasks;
using CoreEngine.IO.Ring;
using CoreEngine.Reads;

namespace CoreEngine.Typed.Rows;

/// <summary>The version of the last local read, while it is still the newest.</summary>
internal sealed record ServedRows(RowVersion Rows, LocalPoint Point);

/// <summary>Runs the queries of a transactional class beside its commands, and beside each other.</summary>
internal static class RowQueries
{
    /// <summary>Returns the committed version at a read's point.</summary>
    internal static ValueTask<QueryResult<RowVersion>> CaptureAsync(
        Group group, RowMachine rows, Read level, CancellationToken cancellationToken) => group.QueryBetweenBatches(
        static (IStateMachine _, RowMachine it) => it.Capture(), rows, level, cancellationToken);

    /// <summary>A quick local query runs on its caller's thread, and any other where its caller resumes.</summary>
    internal static ValueTask<QueryResult<TResult>> RunAsync<TMachine, TArgument, TResult>(
        Group group, RowMachine rows, Func<TMachine, TArgument, TResult> query, TArgument argument, Read level,
        int slot, CancellationToken cancellationToken)
    {
        ServedRows? served = level.Level == ReadLevel.Local && !rows.SlowQueries.IsSlow(slot) ? rows.Served : null;
        long startNs = served is null ? 0 : MonotonicClock.Now();
        TimeSpan? age = served?.Point.AgeAt(startNs);
        if (served is not { Point.IsServing: true } || !ReferenceEquals(served, rows.Served))
        {
            return RunAtPointAsync(group, rows, query, argument, level, slot, cancellationToken);
        }

        try
        {
            return new(new QueryResult<TResult>(served.Point.Repeat(age), rows.Query(served.Rows, query, argument)));
        }
        catch (Exception error)
        {
            // Application code: its caller expects the exception from the task.
            return ValueTask.FromException<QueryResult<TResult>>(error);
        }
        finally
        {
            rows.SlowQueries.Record(slot, startNs);
        }
    }

    private static async ValueTask<QueryResult<TResult>> RunAtPointAsync<TMachine, TArgument, TResult>(
        Group group, RowMachine rows, Func<TMachine, TArgument, TResult> query, TArgument argument, Read level,
        int slot, CancellationToken cancellationToken)
    {
        QueryResult<RowVersion> read = await CaptureAsync(group, rows, level, cancellationToken).ConfigureAwait(false);
        if (!read.IsGranted)
        {
            return new(read.Point, default);
        }

        bool hasTurn = rows.SlowQueries.IsSlow(slot) && level.TimeoutNs == 0
            && await rows.SlowQueries.TakeTurnAsync(read.Value.Position).ConfigureAwait(false);
        long startNs = MonotonicClock.Now();
        try
        {
            return new(read.Point, rows.Query(read.Value, query, argument));
        }
        finally
        {
            rows.SlowQueries.Record(slot, startNs);
            if (hasTurn)
            {
                rows.SlowQueries.EndTurn();
            }
        }
    }
}
