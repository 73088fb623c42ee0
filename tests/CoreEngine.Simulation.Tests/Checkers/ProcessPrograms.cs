using System.Collections.Generic;
using System.Linq;
using CoreEngine.Simulation.Checkers;

namespace CoreEngine.Simulation.Tests.Checkers;

/// <summary>A history as one list of operations per process.</summary>
internal static class ProcessPrograms
{
    /// <summary>The processes in the order of their ids, the operations of each in the order of invocation.</summary>
    internal static List<List<HistoryOperation>> Split(IReadOnlyList<HistoryOperation> operations) =>
        [.. operations.GroupBy(static operation => operation.Process).OrderBy(static part => part.Key).Select(InOrder)];

    internal static List<HistoryOperation> InOrder(IEnumerable<HistoryOperation> operations) =>
        [.. operations.OrderBy(static operation => operation.Invoked)];
}
