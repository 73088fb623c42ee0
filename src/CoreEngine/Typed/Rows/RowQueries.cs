using System;
using System.Threading;
using System.Threading.Tasks;

namespace CoreEngine.Typed.Rows;

/// <summary>Runs the queries of a transactional class beside its commands, and beside each other.</summary>
internal static class RowQueries
{
    /// <summary>Returns the committed version at a read's point.</summary>
    internal static ValueTask<QueryResult<RowVersion>> CaptureAsync(
        Group group, RowMachine rows, Read level, CancellationToken cancellationToken) => group.QueryBetweenBatches(
        static (IStateMachine _, RowMachine it) => it.Capture(), rows, level, cancellationToken);

    /// <summary>The query runs where its caller resumes.</summary>
    internal static async ValueTask<QueryResult<TResult>> RunAsync<TMachine, TArgument, TResult>(
        Group group, RowMachine rows, Func<TMachine, TArgument, TResult> query, TArgument argument, Read level,
        CancellationToken cancellationToken)
    {
        QueryResult<RowVersion> read = await CaptureAsync(group, rows, level, cancellationToken).ConfigureAwait(false);
        return new(read.Point, read.IsGranted ? rows.Query(read.Value, query, argument) : default);
    }
}
