using System;
using System.Collections.Generic;
using System.Threading;
using System.Threading.Tasks;
using CoreEngine.Model;
using CoreEngine.Recovery;

namespace CoreEngine.Backup;

/// <summary>Writes the groups that their owners supply into a backup.</summary>
internal sealed class OwnerBackup(CancellationToken cancellationToken) : IAsyncDisposable
{
    private readonly List<(string Name, IAsyncEnumerator<SavedGroup> Groups)> _owners = [];

    internal bool IsEmpty => _owners.Count == 0;

    public async ValueTask DisposeAsync()
    {
        foreach ((_, IAsyncEnumerator<SavedGroup> groups) in _owners)
        {
            await groups.DisposeAsync().ConfigureAwait(false);
        }
    }

    /// <summary>Makes an owner capture its state, or refuse the backup.</summary>
    internal async Task PrepareAsync(IGroupOwner owner)
    {
        _owners.Add((owner.Name, owner.BackupAsync(cancellationToken).GetAsyncEnumerator(cancellationToken)));
        if (!await _owners[^1].Groups.MoveNextAsync().ConfigureAwait(false))
        {
            throw new BackupException($"'{owner.Name}' supplied no group to back up. Pass the names of the others.");
        }
    }

    internal async Task WriteAsync(BackupWriter writer, int shards)
    {
        foreach ((string name, IAsyncEnumerator<SavedGroup> groups) in _owners)
        {
            do
            {
                (uint id, ISnapshot state, ulong digest) = groups.Current;
                int shard = ShardPlacement.Of(id, shards);
                var item = new ItemHeader(ItemKind.Owned, id, shard, name, Contract.Raft.Fingerprint());
                await writer.AddAsync(item with { Digest = digest }, state).ConfigureAwait(false);
            }
            while (await groups.MoveNextAsync().ConfigureAwait(false));
        }
    }
}
