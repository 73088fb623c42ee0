using System;
using System.Collections.Generic;
using System.Linq;
using System.Threading;
using System.Threading.Tasks;
using CoreEngine.Documents;
using CoreEngine.Lifecycle;

namespace CoreEngine.Histories;

/// <summary>Lists every <see cref="IHistory"/> of a replica. Thread-safe.</summary>
internal sealed class HistoryList(IEngineHost host, DocumentOpenings documents)
{
    /// <summary>What the application must serve. Each takes the place of the engine's own entry for its ID.</summary>
    internal Func<IEnumerable<IHistory>> Declared { get; set; } = static () => [];

    internal IHistory[] ToArray()
    {
        IHistory[] declared = [.. Declared()];
        IHistory[] open =
        [
            .. host.ReplicatedGroups().Select(static it => new GroupHistory(new Group(it))),
            .. documents.All.Select(static it => new DocumentHistory(it))
                .Where(static it => it.Fault is not { IsOrderly: true }),
        ];
        return [.. declared, .. open.ExceptBy(declared.Select(static it => it.Id), static it => it.Id)];
    }

    /// <summary>Waits first for the stored partitions, which are listed only a moment after the start.</summary>
    internal async Task<IHistory[]> ListAsync(CancellationToken timeout)
    {
        Task starting = documents.Catalog.Starting ?? Task.CompletedTask;
        await starting.WaitAsync(timeout).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        Task<IHistory[]> closed = ClosedHistory.ListAsync(host, timeout);
        await ((Task)closed).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        IHistory[] open = ToArray();
        return closed.IsCanceled ? open : [.. open.Concat(await closed.ConfigureAwait(false))];
    }
}
