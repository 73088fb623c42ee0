using System.Collections.Generic;
using System.Threading;
using System.Threading.Tasks;
using CoreEngine.Documents;

namespace CoreEngine.Histories;

/// <summary>A numbered document, or a partition with its named documents and rooms. It needs no quorum to serve.
/// </summary>
/// <param name="started">Completes when it is open. Null while it is being registered.</param>
/// <param name="opening">Null between the attempts of a declared document.</param>
internal sealed class DocumentHistory(uint id, string name, Task<Document>? started, DocumentOpening? opening)
    : IHistory
{
    internal DocumentHistory(DocumentOpening opening)
        : this(opening.Identity.Id, opening.Identity.Name, opening.Started, opening)
    {
    }

    public uint? Id => id;

    public string Name => name;

    public string? Declaration { get; init; }

    public bool HoldsData => true;

    public EngineFault? Fault => started switch
    {
        { IsCompletedSuccessfully: true } => started.Result.Fault,
        { Exception.InnerException: { } error } => new(error.Message, error),
        _ => null,
    };

    public IEnumerable<string> Problems => opening?.Replication is { } open ? new Group(open.Log).Problems : [];

    internal bool IsOpen => started is { IsCompletedSuccessfully: true } && Fault is null;

    private bool AwaitsAllMembers => opening?.Replication is { ControlClient.AwaitsAllMembers: true };

    /// <summary>The application waits by itself for a document that it opens on demand.</summary>
    public async Task<Finding> ProbeAsync(CancellationToken timeout)
    {
        bool isAwaited = Declaration is not null || opening is { IsEstablishedPartition: true };
        if (isAwaited && started is not null)
        {
            await ((Task)started).WaitAsync(timeout).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        }

        if (Fault is { } fault)
        {
            return new(!isAwaited && started is { IsFaulted: true }, fault.Reason);
        }

        if (AwaitsAllMembers)
        {
            return new(false, "this replica needs a new actor ID, for which every member must have the document open. "
                + "Start or remove those that are down");
        }

        return IsOpen || !isAwaited ? new(true, null) : new(false, "the document is not open yet", NeedsPeers: true);
    }

    /// <summary>A change with two copies may now be on just one member, so the newcomer needs what each of them has.
    /// </summary>
    /// <remarks>A wait for every member must not hold up the change, because it may end only with a removal.</remarks>
    public string? FindLack(IReadOnlyDictionary<uint, int> holders)
    {
        if (!holders.TryGetValue(id, out int peers) || opening is null || AwaitsAllMembers)
        {
            return null;
        }

        if (Fault is { } fault)
        {
            return $"has stopped ({fault.Reason})";
        }

        return IsOpen && opening.HasCaughtUpWith(peers) ? null
            : $"is receiving the documents, at entry {opening.Progress}. If that lasts, see its log";
    }
}
