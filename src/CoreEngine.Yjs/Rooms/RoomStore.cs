using System;
using System.Buffers.Text;
using System.Collections.Generic;
using System.Globalization;
using System.IO;
using System.Linq;
using System.Security.Cryptography;
using System.Text;
using System.Threading;
using System.Threading.Tasks;
using CoreEngine.IO;
using CoreEngine.Model;
using CoreEngine.Yjs.Format;
using static CoreEngine.Yjs.Rooms.Outcomes;

namespace CoreEngine.Yjs.Rooms;

/// <summary>A room's updates in its document, and their union in memory (docs/internals/yjs.md). Thread-safe.</summary>
internal sealed class RoomStore(Document document, Action? onConflict = null, bool keepsDeleted = false)
{
    internal const string HistoryBegan = "The room now keeps deleted content. Connect again.";
    internal const string FieldsName = "updates";

    private const int PartBytes = 192 << 10;
    private const int RemovalsMax = 1024;
    private const int EntryOverheadBytes = 96;
    private const int EncodedBytesPerTick = 256 << 10;

    // An entry's key starts with its kind. That of a part continues with ".TIME.COUNT/INDEX".
    private const char UpdateKind = 'u';
    private const char UnionKind = 'm';
    private const char SeedKind = 's';
    private const int TimeField = 1;
    private const int CountField = 2;

    /// <summary>A writer gives up after half this time, so that older incomplete parts are abandoned.</summary>
    private const int AbandonedSeconds = 600;

    private readonly Lock _gate = new();
    private readonly DocumentFields _fields = document.Fields(FieldsName);

    /// <summary>Holds only what is stored: an update that it contains need not be stored again.</summary>
    private UpdateSet _content = new(keepsDeleted, document.Control.Reserve);

    /// <summary>The stored entries that <see cref="_content"/> includes, with their bytes and clocks of content.
    /// </summary>
    private readonly Dictionary<string, (int Size, long Clocks)> _entries = [];

    /// <summary>The parts of incomplete updates, by the part of their keys before the slash.</summary>
    private readonly Dictionary<string, SortedList<string, byte[]>> _parts = [];

    /// <summary>The content's size when it was last encoded, and the bytes added and ticks passed since.</summary>
    private (long Size, long Added, long Ticks) _encoded;
    private long _storedBytes;

    /// <summary>Entries have two versions of a clock, so the content depends on the order of their arrival.</summary>
    private bool _hasConflict;
    private Action<byte[]>? _relay;

    internal bool KeepsDeleted => keepsDeleted;

    internal ReusedIds Reused { get; } = new(document);

    internal long StoredBytes => Volatile.Read(ref _storedBytes);

    internal Document Document => document;

    internal Group Control => document.Control;

    /// <summary>A change without effect, which waits for the copies of the whole state.</summary>
    internal DocumentChange NoChange => new DocumentChange().Remove(_fields, "-");

    private static long Now => Ambient.UtcNow.ToUnixTimeSeconds();

    private int MemberCount => Control.Members.Members.Count;

    /// <summary>Follows the hash of an update with deletions, whose content this replica has yet to drop.</summary>
    private string DeletionMark => FormattableString.Invariant($"~{Control.Replica}");

    private bool IsWasteful => _hasConflict || _storedBytes > (_encoded.Size * 3 / 2) + (2 * EntryOverheadBytes);

    /// <summary>Whether a room keeps deleted content. It is stored, so that no replica's options drop it.</summary>
    internal static async Task<bool> KeepsDeletedAsync(Document document, bool turnsOn, CancellationToken token)
    {
        DocumentFlag flag = document.Flag("keepsDeleted");
        bool isOn = Granted(await flag.ReadAsync(default, token).ConfigureAwait(false));
        if (turnsOn && !isOn)
        {
            Require(await flag.SetAsync(true, 1, token).ConfigureAwait(false));
        }

        return isOn || turnsOn;
    }

    internal T Read<T>(Func<UpdateSet, T> reader)
    {
        lock (_gate)
        {
            return reader(_content);
        }
    }

    /// <summary>Returns the update, or reports a conflict and returns only what the content lacks.</summary>
    internal byte[] KeepFirst(UpdateSet content, byte[] update, HashSet<long>? reused = null)
    {
        if (content.WithoutRewrites(update, reused ??= []) is not { } rest)
        {
            return update;
        }

        Reused.Add(reused);
        onConflict?.Invoke();
        return rest;
    }

    internal async Task<bool> HasOwnDeletionsAsync() => Granted(await _fields.KeysAsync().ConfigureAwait(false))!
        .Any(key => key.Split('.')[0].EndsWith(DeletionMark, StringComparison.Ordinal));

    internal async Task<bool> IsDeletedAsync() =>
        (await _fields.CountAsync().ConfigureAwait(false)).Refusal.Code == RefusalCode.DocumentDeleted;

    /// <summary>Adds all stored entries, and forgets those that were removed.</summary>
    internal async Task<IReadOnlyDictionary<string, byte[]>> LoadAsync(DocumentRead read, CancellationToken token)
    {
        string[] known = Read(_ => _entries.Keys.Concat(_parts.Values.SelectMany(static it => it.Keys)).ToArray());
        IReadOnlyDictionary<string, byte[]> all = Granted(await _fields.ReadAsync(read, token).ConfigureAwait(false))!;
        lock (_gate)
        {
            ApplyInOrder(all);
            Array.ForEach(known, old => Apply(old, all.GetValueOrDefault(old)));
            return all;
        }
    }

    /// <summary>Loads the room, and then relays each update that brings something new. Always throws.</summary>
    internal async Task FollowAsync(TaskCompletionSource loaded, Action<byte[]> relay, CancellationToken token)
    {
        IAsyncEnumerable<DocumentNotice> notices = document.WatchAsync(null, token);
        await RefreshAsync().ConfigureAwait(false);
        _relay = relay;
        _ = loaded.TrySetResult();
        await foreach ((string target, string key, bool isMissed) in notices.ConfigureAwait(false))
        {
            if (isMissed || target is not (FieldsName or ChangeReports.FieldsName))
            {
                await RefreshAsync().ConfigureAwait(false);
            }
            else if (target == FieldsName)
            {
                Apply(key, Granted(await _fields.ReadAsync(key, default, token).ConfigureAwait(false)));
            }

            if (Volatile.Read(ref _hasConflict))
            {
                Rebuild(await LoadAsync(default, token).ConfigureAwait(false));
                await Reused.SaveAsync().ConfigureAwait(false);
            }
        }

        _ = Granted(await _fields.CountAsync(default, token).ConfigureAwait(false));
        throw new CloseException(CloseReason.Stopping, "The replica is stopping or has left the cluster.");

        async Task RefreshAsync()
        {
            _ = await LoadAsync(default, token).ConfigureAwait(false);
            await Reused.LoadAsync().ConfigureAwait(false);
            if (await LacksHistoryAsync(null).ConfigureAwait(false))
            {
                throw new CloseException(CloseReason.Unavailable, HistoryBegan);
            }
        }
    }

    /// <summary>Stores the first content of an empty room, unless another replica does so first.</summary>
    internal async Task SeedAsync(Func<Task<byte[]?>> create, CancellationToken token)
    {
        _ = await LoadAsync(default, token).ConfigureAwait(false);
        if (Read(_ => _entries.Count) == 0 && await create().ConfigureAwait(false) is { } seed)
        {
            // Equal seeds need different keys, because the loser removes its parts.
            await WriteAsync(SeedKind + Hash(Ambient.NewGuid().ToByteArray()), seed, copies: 1).ConfigureAwait(false);
        }
    }

    /// <summary>Stores a valid update unless it brings nothing new, and reports its new part.</summary>
    internal async Task AddAsync(
        byte[] update,
        YjsOptions options,
        Action<byte[]>? onStored = null,
        bool isAcknowledged = false,
        HashSet<long>? reused = null)
    {
        int? copies = isAcknowledged && options.Copies <= MemberCount / 2 ? null : int.Min(options.Copies, MemberCount);
        update = Read(content => KeepFirst(content, update, reused));
        await Reused.SaveAsync().ConfigureAwait(false);
        if (Read(content => content.Contains(update)))
        {
            // An earlier write may still lack its copies.
            await (copies == 1 ? Task.CompletedTask : CommitAsync(NoChange, copies)).ConfigureAwait(false);
            return;
        }

        lock (_gate)
        {
            // An update that starts with zero only deletes, which must be possible in a full room.
            bool onlyDeletes = update[0] == 0;
            long limit = options.MaxRoomBytes * (onlyDeletes ? 2L : 1);
            if (!Fits(update, limit))
            {
                throw new CloseException(
                    CloseReason.TooLarge, $"The room would exceed {options.MaxRoomBytes} bytes (MaxRoomBytes).");
            }

            // A room must not grow beyond what the replica can load and send to a new client.
            long needed = (UpdateSet.EncodingFactor * (_encoded.Size + _encoded.Added + update.Length))
                + (YjsUpdate.DecodedPartBytes * _content.MergedRuns);
            Control.RequireFree((onlyDeletes ? 0 : needed) + YjsUpdate.Measure(update).DecodedBytes);
        }

        // An update without deletions ends with zero.
        string mark = update[^1] == 0 || keepsDeleted ? "" : DeletionMark;
        byte[] added = onStored is null ? [] : Read(content => content.NewIn(update, []));
        try
        {
            await WriteAsync(UpdateKind + Hash(update) + mark, update, copies).ConfigureAwait(false);
            onStored?.Invoke(added);
        }
        catch (CloseException failure) when (failure.IsStored)
        {
            onStored?.Invoke(added);
            throw;
        }
    }

    /// <summary>Replaces the entries by their union if that saves a third, and removes abandoned parts.</summary>
    /// <param name="isLast">Whether to drop all deleted content now, however little that saves.</param>
    /// <param name="wantsHistory">Whether the application now wants deleted content kept.</param>
    internal async Task CompactAsync(bool isLast, Func<bool>? wantsHistory = null)
    {
        (byte[]? union, string[] replaced) = PlanCompaction(isLast);
        if (union is not null && !await LacksHistoryAsync(wantsHistory).ConfigureAwait(false))
        {
            // The union is stored, collected from its parts and decoded before any entry is freed.
            Control.RequireFree((4L * union.Length) + YjsUpdate.Measure(union).DecodedBytes);

            // The key depends on those that it replaces, so concurrent compactions never replace each other's result.
            byte[] keys = Encoding.UTF8.GetBytes(string.Concat(replaced.Order(StringComparer.Ordinal)));
            string id = UnionKind + Hash([.. SHA256.HashData(union), .. keys]);
            await WriteAsync(id, union, copies: 1).ConfigureAwait(false);
            await RemoveAsync(replaced).ConfigureAwait(false);
        }

        long before = Now - AbandonedSeconds;
        string[] Abandoned() => Read(_ => _parts.Where(it => NumberIn(it.Key, TimeField) < before)
            .SelectMany(static it => it.Value.Keys).ToArray());
        if (Abandoned().Length > 0)
        {
            // Another replica may have the missing parts.
            _ = await LoadAsync(DocumentRead.Quorum(MemberCount), default).ConfigureAwait(false);
            await RemoveAsync(Abandoned()).ConfigureAwait(false);
        }
    }

    private static string Hash(byte[] bytes) => Base64Url.EncodeToString(SHA256.HashData(bytes).AsSpan(0, 18));

    private static long NumberIn(string id, int at) => long.Parse(id.Split('.')[at], CultureInfo.InvariantCulture);

    /// <summary>Whether the room began to keep deleted content after this store was opened.</summary>
    private async Task<bool> LacksHistoryAsync(Func<bool>? turnsOn) =>
        !keepsDeleted && await KeepsDeletedAsync(document, turnsOn?.Invoke() == true, default).ConfigureAwait(false);

    /// <summary>Returns the union and the keys that it replaces, or null if compaction would save too little.</summary>
    private (byte[]? Union, string[] Replaced) PlanCompaction(bool isLast)
    {
        lock (_gate)
        {
            if (_encoded.Added > 0)
            {
                _encoded.Ticks++;
            }

            // Only encoding shows how much was deleted. Each tick pays for a part of that work.
            bool isPaidFor = _encoded.Ticks * EncodedBytesPerTick >= _encoded.Size;
            bool isDue = isLast || (_encoded.Added > 0 && isPaidFor);
            if (!IsWasteful && !isDue)
            {
                return (null, []);
            }

            // Encoding updates the size that IsWasteful compares with.
            byte[] union = Encode();
            bool holdsDeleted = isLast
                && _entries.Values.Sum(static entry => entry.Clocks) > YjsUpdate.Measure(union).Clocks;
            return IsWasteful || holdsDeleted ? (union, [.. _entries.Keys]) : (null, []);
        }
    }

    /// <summary>Returns true if the room stays within a size with the update. Tries cheap upper bounds first.</summary>
    private bool Fits(byte[] update, long limit)
    {
        if (_encoded.Size + _encoded.Added + update.Length <= limit)
        {
            return true;
        }

        byte[] current = Encode();
        if (current.Length + update.Length <= limit)
        {
            return true;
        }

        // The update may repeat much of the room, as a client's saved copy does.
        UpdateSet union = new(keepsDeleted, document.Control.Reserve);
        _ = union.Add(current);
        _ = union.Add(update);
        return union.Encode().Length <= limit;
    }

    private byte[] Encode()
    {
        _content.Collect();
        byte[] all = _content.Encode();
        _encoded = (Size: all.Length, Added: 0, Ticks: 0);
        return all;
    }

    private async Task WriteAsync(string id, byte[] update, int? copies)
    {
        long started = Now;
        int count = (update.Length + PartBytes - 1) / PartBytes;
        foreach ((int index, byte[] part) in update.Chunk(PartBytes).Index())
        {
            // Changes replicate in order, so the copies of the last part imply those of the others.
            string key = count == 1 ? id : FormattableString.Invariant($"{id}.{started}.{count}/{index:D4}");
            var change = new DocumentChange { FreesMemory = id[0] == UnionKind || update[0] == 0 };
            _ = change.Set(_fields, key, part);
            if (id[0] == SeedKind && index == count - 1)
            {
                await CompleteSeedAsync(key.Split('/')[0], change).ConfigureAwait(false);
                return;
            }

            await CommitAsync(change, index == count - 1 ? copies : 1).ConfigureAwait(false);
            if (count > 1 && Now - started > AbandonedSeconds / 2)
            {
                throw new CloseException(CloseReason.Unavailable, "Storing a large update took too long.");
            }

            try
            {
                Apply(key, part);
            }
            catch (CloseException lack)
            {
                throw new CloseException(lack.Reason, lack.Message) { IsStored = true };
            }
        }
    }

    /// <summary>Only a seed's last part is ordered, because the others do not count without it.</summary>
    private async Task CompleteSeedAsync(string id, DocumentChange last)
    {
        DocumentFlag seeded = document.Flag("seeded");
        DocumentReceipt receipt = await document.CommitInOrderAsync(
            last.Set(seeded, true),
            view => !view.Read(seeded) && view.Keys(_fields).All(static key => key[0] == SeedKind))
            .ConfigureAwait(false);
        if (receipt.Outcome == Outcome.Refused)
        {
            await RemoveAsync(Read(_ => _parts.GetValueOrDefault(id)?.Keys.ToArray()) ?? []).ConfigureAwait(false);
        }

        if (receipt.Refusal.Code != RefusalCode.ConditionFailed)
        {
            Require(receipt);
        }
    }

    private async Task RemoveAsync(string[] keys)
    {
        foreach (string[] some in keys.Chunk(RemovalsMax))
        {
            await CommitAsync(some.Aggregate(new DocumentChange(), (change, key) => change.Remove(_fields, key)), 1)
                .ConfigureAwait(false);
            foreach (string key in some)
            {
                Apply(key, null);
            }
        }
    }

    private async Task CommitAsync(DocumentChange change, int? copies) =>
        Require(await document.CommitAsync(change, copies).ConfigureAwait(false));

    /// <summary>Starts again from the stored entries, so that all replicas keep the same version of a clock.</summary>
    /// <remarks>An entry that was written since they were read comes back with its notice.</remarks>
    private void Rebuild(IReadOnlyDictionary<string, byte[]> all)
    {
        lock (_gate)
        {
            Action<byte[]>? relay = _relay;
            _content = new(keepsDeleted, Control.Reserve);
            (_relay, _encoded, _storedBytes, _hasConflict) = (null, default, 0, false);
            _entries.Clear();
            _parts.Clear();
            ApplyInOrder(all);
            _relay = relay;
        }
    }

    private void ApplyInOrder(IReadOnlyDictionary<string, byte[]> all)
    {
        using IDisposable? memory =
            Control.ReserveToLoad(all.Where(it => !_entries.ContainsKey(it.Key)), out var joined);
        foreach (string key in all.Keys.Order(StringComparer.Ordinal))
        {
            Apply(key, all[key], joined);
        }
    }

    /// <summary>Records that an entry is stored, or with null that it was removed. Repeating it is harmless.</summary>
    private void Apply(string key, byte[]? value, Dictionary<string, Joined>? joined = null)
    {
        string id = key.Split('/')[0];
        lock (_gate)
        {
            if (value is null)
            {
                Forget(id, key);
            }
            else if (!_entries.ContainsKey(key))
            {
                SortedList<string, byte[]> parts = _parts.GetValueOrDefault(id) ?? new(StringComparer.Ordinal);
                parts[key] = value;
                if (id == key || parts.Count == NumberIn(id, CountField))
                {
                    Include(parts, Control.Join(parts.Values, joined?.GetValueOrDefault(id)));
                    _ = _parts.Remove(id);
                }
                else
                {
                    _parts[id] = parts;
                }
            }
        }
    }

    private void Forget(string id, string key)
    {
        if (_entries.Remove(key, out (int Size, long Clocks) entry))
        {
            _storedBytes -= entry.Size;
        }

        if (_parts.TryGetValue(id, out SortedList<string, byte[]>? parts))
        {
            _ = parts.Remove(key);
            if (parts.Count == 0)
            {
                _ = _parts.Remove(id);
            }
        }
    }

    private void Include(SortedList<string, byte[]> parts, Joined whole)
    {
        (byte[] update, (long clocks, _, string? error)) = whole;
        if (error is not null)
        {
            throw new IOException($"Entry '{parts.Keys[0]}' of document '{document.Name}' is no Yjs update: {error}.");
        }

        if (KeepFirst(_content, update) is var rest && rest != update)
        {
            (update, _hasConflict) = (rest, true);
        }

        byte[]? before = _relay is not null && parts.Keys[0][0] == UnionKind ? _content.StateVector() : null;
        if (_content.Add(update, update == whole.Bytes ? whole.Size : null))
        {
            // Clients have nearly all of a compacted room.
            if (before is not null && _content.TryEncodeSince(before, out byte[] missing))
            {
                update = missing;
            }

            _encoded.Added += update.Length;
            _relay?.Invoke(update);
        }

        foreach ((string key, byte[] part) in parts)
        {
            int size = part.Length + EntryOverheadBytes;
            _entries[key] = (size, key == parts.Keys[0] ? clocks : 0);
            _storedBytes += size;
        }
    }
}
