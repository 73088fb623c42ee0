using System;
using System.Collections.Generic;
using System.Linq;
using System.Threading;
using System.Threading.Tasks;
using CoreEngine.Documents;
using CoreEngine.IO;
using CoreEngine.Lifecycle;

namespace CoreEngine.Backup;

/// <summary>Finds what a full backup needs beside the items that are open here, and which replicas have it.</summary>
internal sealed class UnopenedPlan(StoredItems stored, bool allowStale)
{
    private const int NudgeMs = 250;

    private readonly IEngineHost _host = stored.Host;
    private readonly DocumentOpenings _documents = stored.Documents;
    private readonly uint _self = stored.Host.Options.Replica;
    private SortedDictionary<uint, StoredList> _lists = [];

    internal UnopenedBackup[] Groups { get; private set; } = [];

    internal WantedDocument[] Documents { get; private set; } = [];

    /// <summary>What a stale backup lacks.</summary>
    internal List<string> Warnings { get; } = [];

    /// <summary>What was unopened here when the open items were selected, apart from the groups of owners.</summary>
    internal List<(uint Id, string Name)> Expected { get; } = [];

    internal bool IsStale => allowStale;

    private uint[] Peers => Array.FindAll(_host.ConfiguredReplicas(), peer => peer != _self);

    /// <summary>Starts the control group, if the application has used no document since its start.</summary>
    internal async Task OpenControlAsync(CancellationToken token)
    {
        if (allowStale || _documents.AppliedMembers is not null
            || !await stored.HasControlAsync(token).ConfigureAwait(false))
        {
            return;
        }

        using var timeout = CancellationTokenSource.CreateLinkedTokenSource(token);
        Ambient.CancelAfter(timeout, _host.Options.ProposalTimeout);
        Task caughtUp = _documents.CatchUpAsync(timeout.Token);
        while (await Task.WhenAny(caughtUp, Ambient.Delay(NudgeMs, token)).ConfigureAwait(false) != caughtUp)
        {
            token.ThrowIfCancellationRequested();

            // This opens it on the peers too.
            _ = await stored.ListAsync(Peers, token).ConfigureAwait(false);
        }
    }

    /// <summary>Makes the plan, beside the groups, documents and owners that the application has open here.</summary>
    /// <exception cref="BackupException">The backup would lack something.</exception>
    internal async Task FindAsync(
        List<GroupBackup> groups, List<DocumentReplication> documents, IGroupOwner[] owners, CancellationToken token)
    {
        // A Byzantine peer could prevent every backup with a false answer.
        bool asksPeers = !groups.Exists(static group => group.Kind == ItemKind.HotStuff);
        HashSet<uint> open = [.. groups.Select(static it => it.Id), .. documents.Select(static it => it.Id)];
        await ListAsync(open, asksPeers, token).ConfigureAwait(false);
        if (asksPeers)
        {
            uint[] saved = [.. open.Union(Documents.Select(static it => it.Id))];
            Warnings.AddRange(await RemoteGroups.CheckAsync(_host, saved, this, owners, token).ConfigureAwait(false));
        }

        foreach (UnopenedBackup group in Groups)
        {
            await group.PrepareAsync(token).ConfigureAwait(false);
        }
    }

    /// <summary>The unopened groups that a peer has listed. Null if it has not answered.</summary>
    internal IEnumerable<uint>? ListedBy(uint peer) =>
        _lists.GetValueOrDefault(peer)?.Groups.Select(static it => it.Id);

    private async Task ListAsync(HashSet<uint> open, bool asksPeers, CancellationToken token)
    {
        uint[] registered = allowStale ? [] : await ListRegisteredAsync(token).ConfigureAwait(false);
        _lists = await stored.ListAsync(asksPeers ? [_self, .. Peers] : [_self], token).ConfigureAwait(false);
        StoredList own = _lists[_self];
        uint[] listed = [.. own.Groups.Select(static it => it.Id), .. own.OpenDocuments, .. own.ClosedDocuments];
        if (Expected.ExceptBy(listed, static it => it.Id).FirstOrDefault().Name is { } changed)
        {
            throw new BackupException($"'{changed}' was opened or deleted during the backup. Try again.");
        }

        // A peer that lags may take a document for a group.
        ILookup<bool, (uint Replica, UnopenedCopy Copy)> unopened = _lists
            .SelectMany(static list => list.Value.Groups.Select(copy => (list.Key, Copy: copy)))
            .ToLookup(it => _documents.NameOf(it.Copy.Id) is not null);
        Groups =
        [
            .. unopened[false].Where(it => !open.Contains(it.Copy.Id) && _host.Owners.Of(it.Copy.Name) is null)
                .GroupBy(static it => it.Copy.Id).OrderBy(static it => it.Key).Select(Choose).OfType<UnopenedBackup>(),
        ];
        ILookup<uint, uint> closed = _lists
            .SelectMany(static list => list.Value.ClosedDocuments.Select(id => (Id: id, Replica: list.Key)))
            .Concat(unopened[true].Select(static it => (it.Copy.Id, it.Replica)))
            .ToLookup(static it => it.Id, static it => it.Replica);
        ILookup<uint, uint> running = _lists
            .SelectMany(static list => list.Value.OpenDocuments.Select(id => (Id: id, Replica: list.Key)))
            .ToLookup(static it => it.Id, static it => it.Replica);
        uint[] found = [.. closed.Concat(running).Select(static it => it.Key).Distinct().Order()];
        Documents =
        [
            .. found.Where(id => !open.Contains(id) || closed.Contains(id))
                .Select(id => Want(id, [.. closed[id], .. running[id]], [.. closed[id]])).OfType<WantedDocument>(),
        ];
        await RequireReachableAsync([.. registered.Except(found).Except(open)], token).ConfigureAwait(false);
    }

    private async Task<uint[]> ListRegisteredAsync(CancellationToken token)
    {
        if (!await stored.HasControlAsync(token).ConfigureAwait(false))
        {
            return [];
        }

        Group control = (await _documents.ControlAsync(token).ConfigureAwait(false)).Group;
        QueryResult<uint[]> ids = await control.As<ControlMachine>().QueryAsync<ControlMachine, uint[]>(
            static it => [.. it.State.Ids], Read.Linearizable, token).ConfigureAwait(false);
        EngineBackup.ThrowIfRefused(control.Runtime, ids.Point.Refusal);
        return Array.FindAll(ids.Value!, id => _documents.NameOf(id) is not null);
    }

    /// <summary>The most recent log has every committed entry that any of the others has (Raft paper, 5.4.1).
    /// </summary>
    /// <returns>Null if the group holds nothing.</returns>
    private UnopenedBackup? Choose(IEnumerable<(uint Replica, UnopenedCopy Copy)> copies)
    {
        (uint holder, UnopenedCopy copy) =
            copies.MaxBy(it => (it.Copy.LastTerm, it.Copy.LastIndex, it.Copy.IsIntact, it.Replica == _self));
        if (allowStale && copy.MayBeDocument)
        {
            throw new BackupException(
                $"'{copy.Name}' with ID {copy.Id} is stored on replica {holder} but is not open, and a stale backup "
                + "cannot tell whether it is a document. Open it, or take an ordinary backup.");
        }

        uint[] silent = [.. copy.Voters.Intersect(Peers).Except(_lists.Keys)];
        if (!allowStale && !copy.IsSigned && 2 * silent.Length > copy.Voters.Length)
        {
            throw new BackupException(
                $"'{copy.Name}' with ID {copy.Id} is not open here, and its last writes may be only on replica "
                + $"{string.Join(" and ", silent)}, which are down or run an older release. Start or upgrade them, or "
                + "allow a stale backup.");
        }

        return copy is { LastIndex: 0, IsIntact: true } ? null : new(stored, holder, copy);
    }

    /// <param name="holders">The replicas that store it.</param>
    /// <param name="closed">Those of them that do not have it open.</param>
    private WantedDocument? Want(uint id, uint[] holders, uint[] closed)
    {
        string name = _documents.NameOf(id) ?? $"{id}";
        uint[] peers = [.. holders.Except([_self])];
        uint[] only = [.. peers.Where(peer => !closed.Contains(peer) || _lists[peer].OnlyCopies.Contains(id))];
        if (!allowStale)
        {
            return new(id, name, holders.Contains(_self), peers, only);
        }

        if (!holders.Contains(_self) || only.Intersect(closed).Any())
        {
            Warnings.Add(RemoteGroups.LackWarning(name, only.Concat(peers).First()));
        }

        return holders.Contains(_self) ? new(id, name, true, [], []) : null;
    }

    /// <summary>A document that nobody has listed was deleted, unless a silent member has it.</summary>
    private async Task RequireReachableAsync(uint[] unlisted, CancellationToken token)
    {
        uint[] silent = [.. _host.Members.Select(static it => it.Replica).Except(_lists.Keys)];
        if (unlisted is [] || silent is [])
        {
            return;
        }

        uint[] lacked = await EngineBackup.OnShardAsync(
            _host.Loop, () => Array.FindAll(unlisted, id => !_host.Loop.Service<GroupCatalog>().IsDeleted(id)))
            .WaitAsync(token).ConfigureAwait(false);
        if (lacked is [uint id, ..])
        {
            throw new BackupException(
                $"The document '{_documents.NameOf(id)}' with ID {id} may be stored only on replica "
                + $"{string.Join(" or ", silent)}, which is down or runs an older release, so the backup would be "
                + "incomplete. Start, upgrade or replace that replica, or allow a stale backup.");
        }
    }
}
