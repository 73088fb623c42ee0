using System;
using System.Buffers;
using System.Collections.Generic;
using System.IO;
using System.Linq;

namespace CoreEngine.Yjs.Format;

/// <summary>The union of Yjs updates. Its encoding does not depend on their order, or on duplicates.</summary>
/// <remarks>Not thread-safe. Keeps no reference to the bytes that it is given.</remarks>
/// <param name="keepsDeleted">Whether deleted content stays.</param>
/// <param name="reserve">Reserves heap, or throws <see cref="IOException"/>, which leaves the set unchanged.</param>
internal sealed class UpdateSet(bool keepsDeleted = false, Func<long, IDisposable?>? reserve = null)
{
    /// <summary>The heap that encoding takes for each byte of its result.</summary>
    internal const int EncodingFactor = 5;

    private const int CollectingBytesPerRun = 80;
    private const int SmallUpdateBytesMax = 4096;
    private const int RebuildBytesMin = 4096;

    /// <summary>In descending order, as in Yjs's own updates.</summary>
    private readonly SortedDictionary<long, ClientHistory> _clients =
        new(Comparer<long>.Create((a, b) => b.CompareTo(a)));

    private long _bytesUntilRebuild = RebuildBytesMin;

    /// <summary>The structs that were merged since the last rebuild, including its own.</summary>
    internal long MergedRuns { get; private set; }

    /// <summary>The least number of structs in a <see cref="StructBlock"/>. No result depends on it.</summary>
    internal int BlockStructs { get; init; } = 64;

    private IEnumerable<Run> Runs => _clients.Values.SelectMany(static history => history.Runs);

    private long RunCount => Runs.Sum(static run => (long)run.Structs);

    /// <summary>Adds an update that passed validation. Returns false if it brought nothing new.</summary>
    /// <param name="size">Saves measuring the update again.</param>
    internal bool Add(ReadOnlySpan<byte> update, UpdateSize? size = null)
    {
        // The first update is usually a room's union, which a rebuild would not shrink.
        long cost = _clients.Count == 0 ? -2L * update.Length : update.Length;
        bool changed;
        using (ReserveFor(update, size))
        {
            changed = Merge(update, apply: true);
            _bytesUntilRebuild -= changed ? cost : 0;
        }

        if (_bytesUntilRebuild < 0)
        {
            Rebuild();
        }

        return changed;
    }

    /// <summary>Returns true if an update that passed validation would bring nothing new.</summary>
    internal bool Contains(ReadOnlySpan<byte> update)
    {
        using IDisposable? memory = ReserveFor(update);
        return !Merge(update, apply: false);
    }

    /// <summary>Keeps the first version of each clock, as Yjs does.</summary>
    /// <param name="update">The update.</param>
    /// <param name="reused">Gets the clients whose content differs in more than its encoding.</param>
    /// <returns>A valid update's new clocks and deletions, or null if it contradicts nothing.</returns>
    internal byte[]? WithoutRewrites(ReadOnlySpan<byte> update, HashSet<long>? reused = null)
    {
        if (_clients.Count == 0)
        {
            return null;
        }

        using IDisposable? memory = ReserveFor(update);
        List<Run> runs = [];
        _ = YjsUpdate.Read(update, runs, null, BlockStructs);
        List<(Run Piece, Run? Held)> rewrites = [.. runs.SelectMany(Align)
            .Where(static it => it.Piece.Rewrites(it.Held) || it.Held?.Rewrites(it.Piece) == true)];
        if (rewrites.Count == 0)
        {
            return null;
        }

        HashSet<long> others =
            [.. rewrites.Where(static it => Versions.Differ(it.Piece, it.Held!)).Select(static it => it.Piece.Client)];
        reused?.UnionWith(others);
        return NewIn(update, others);
    }

    /// <summary>Returns the clocks and deletions of a valid update that this set lacks.</summary>
    /// <param name="update">The update.</param>
    /// <param name="reused">Clients whose known clocks mean other content in the update, and are not deleted.</param>
    internal byte[] NewIn(ReadOnlySpan<byte> update, HashSet<long> reused)
    {
        using IDisposable? memory = ReserveFor(update);
        List<Run> runs = [];
        List<(long, int, int)> deletions = [];
        _ = YjsUpdate.Read(update, runs, deletions, BlockStructs);
        UpdateSet rest = new(keepsDeleted, reserve);
        foreach ((Run piece, Run? held) in runs.SelectMany(Align))
        {
            if (held is null)
            {
                rest.HistoryOf(piece.Client, create: true)!.Merge(piece, apply: true);
            }
            else if (piece.Kind <= Kind.Deleted)
            {
                deletions.Add((piece.Client, piece.Start, piece.End));
            }
        }

        foreach ((long client, int start, int end) in deletions)
        {
            ClientHistory history = HistoryOf(client, create: false) ?? new(keepsDeleted);
            int first = reused.Contains(client) ? int.Max(start, history.Clock) : start;
            foreach ((int from, int to) in history.Undeleted(first, end))
            {
                rest.HistoryOf(client, create: true)!.Delete(from, to);
            }
        }

        return rest.Encode();
    }

    /// <summary>Forgets the items of deleted types, as a Yjs client does when it loads them.</summary>
    internal void Collect()
    {
        if (keepsDeleted || !_clients.Values.SelectMany(static history => history.Decode()).Any(HasDeletedParent))
        {
            return;
        }

        using IDisposable? memory = reserve?.Invoke(Runs.Sum(static run => run.Block is { } block
            ? (2L * block.Bytes.Length) + (YjsUpdate.DecodedPartBytes * block.Count)
            : CollectingBytesPerRun));
        var decoded = _clients.ToDictionary(static it => it.Key, static it => it.Value.Decode().ToArray());
        Dictionary<Run, bool> isOrphan = new((int)RunCount, ReferenceEqualityComparer.Instance);
        List<Run> siblings = [];
        foreach (Run first in decoded.Values.SelectMany(static runs => runs))
        {
            // Origins lead to the sibling that names the parent. Marking each run at once ends a cycle.
            Run? run = first;
            for (siblings.Clear(); run is not null && isOrphan.TryAdd(run, false);)
            {
                siblings.Add(run);
                (long client, int clock) = run.Origin == Run.None ? run.RightOrigin : run.Origin;
                run = decoded.TryGetValue(client, out Run[]? runs) ? ClientHistory.Find(runs, clock) : null;
            }

            if (run is null ? HasDeletedParent(siblings[^1]) : isOrphan[run])
            {
                siblings.ForEach(sibling => isOrphan[sibling] = true);
            }
        }

        foreach ((Run run, _) in isOrphan.Where(static pair => pair.Value))
        {
            _clients[run.Client].Merge(new(run.Client, run.Start, run.End, Kind.Collected), apply: true);
        }
    }

    /// <summary>Encodes each client's first missing clock.</summary>
    internal byte[] StateVector(IReadOnlySet<long>? omitted = null)
    {
        var writer = new ArrayBufferWriter<byte>();
        var listed = _clients.Where(pair => pair.Value.Clock > 0 && omitted?.Contains(pair.Key) != true).ToList();
        writer.WriteNumber(listed.Count);
        foreach ((long client, ClientHistory history) in listed)
        {
            writer.WritePair((client, history.Clock));
        }

        return writer.WrittenSpan.ToArray();
    }

    /// <summary>Encodes everything as one update.</summary>
    internal byte[] Encode() => Encode([]);

    /// <summary>Encodes the structs that a state vector lacks, and all deletions. False if it is malformed.</summary>
    internal bool TryEncodeSince(ReadOnlySpan<byte> stateVector, out byte[] update)
    {
        var reader = new Lib0Reader(stateVector);
        Dictionary<long, int> known = [];
        for (int left = reader.ReadCount(); left > 0 && reader.Error is null; left--)
        {
            long client = reader.ReadNumber();
            long clock = reader.ReadNumber(int.MaxValue);
            if (_clients.ContainsKey(client))
            {
                known[client] = (int)clock;
            }
        }

        update = reader.Finish() ? Encode(known) : [];
        return reader.Error is null;
    }

    private IDisposable? ReserveFor(ReadOnlySpan<byte> update, UpdateSize? size = null) =>
        update.Length > SmallUpdateBytesMax ? reserve?.Invoke((size ?? YjsUpdate.Measure(update)).DecodedBytes) : null;

    /// <summary>Joins runs and frees deleted content. The bytes added since the last rebuild pay for it.</summary>
    private void Rebuild()
    {
        try
        {
            byte[] merged = Encode();
            _clients.Clear();
            MergedRuns = 0;
            Merge(merged, apply: true);
            _bytesUntilRebuild = RebuildBytesMin + (2L * merged.Length);
        }
        catch (IOException)
        {
            // The content is the same without a rebuild, so it can wait for memory.
            _bytesUntilRebuild = RebuildBytesMin + RunCount;
        }
    }

    private IEnumerable<(Run Piece, Run? Held)> Align(Run run) =>
        HistoryOf(run.Client, create: false)?.Align(run) ?? [(run, null)];

    private bool HasDeletedParent(Run run) => run.Kind == Kind.Collected
        || (run.ParentItem() is (long client, < int.MaxValue and int clock)
            && HistoryOf(client, create: false)?.IsDeleted(clock, clock + 1) == true);

    private bool Merge(ReadOnlySpan<byte> update, bool apply)
    {
        List<Run> runs = [];
        List<(long, int, int)> deletions = [];
        if (YjsUpdate.Read(update, runs, deletions, BlockStructs) is string error)
        {
            throw new ArgumentException($"The Yjs update is invalid: {error}.", nameof(update));
        }

        bool changed = false;
        foreach (Run run in runs)
        {
            bool isNew = HistoryOf(run.Client, apply)?.Merge(run, apply) ?? true;
            MergedRuns += isNew && apply ? run.Structs : 0;
            changed |= isNew;
        }

        foreach ((long client, int start, int end) in deletions)
        {
            ClientHistory? history = HistoryOf(client, apply);
            if (apply)
            {
                changed |= history!.Delete(start, end);
            }
            else
            {
                changed |= history is null || !history.IsDeleted(start, end);
            }
        }

        return changed;
    }

    private ClientHistory? HistoryOf(long client, bool create)
    {
        if (!_clients.TryGetValue(client, out ClientHistory? history) && create)
        {
            history = new ClientHistory(keepsDeleted);
            _clients.Add(client, history);
        }

        return history;
    }

    private byte[] Encode(Dictionary<long, int> known)
    {
        List<Run[]> missing = [.. _clients
            .Select(pair => pair.Value.From(known.GetValueOrDefault(pair.Key)).ToArray())
            .Where(runs => runs.Length > 0)];
        long bytes = missing.Sum(static runs => runs.Sum(static run => run.EncodedBytes));
        using IDisposable? memory = reserve?.Invoke(EncodingFactor * bytes);

        // The margin for clients and deletions usually saves the buffer from doubling.
        var writer = new ArrayBufferWriter<byte>((int)(bytes * 9 / 8) + 1);
        writer.WriteNumber(missing.Count);
        foreach (Run[] runs in missing)
        {
            writer.WriteNumber(StructWriter.Count(runs));
            writer.WritePair((runs[0].Client, runs[0].Start));
            StructWriter.Write(writer, runs);
        }

        writer.WriteNumber(_clients.Values.Count(history => history.Deleted.Count > 0));
        foreach ((long client, ClientHistory history) in _clients.Where(pair => pair.Value.Deleted.Count > 0))
        {
            writer.WritePair((client, history.Deleted.Count));
            foreach ((int start, int end) in history.Deleted)
            {
                writer.WritePair((start, end - start));
            }
        }

        return writer.WrittenSpan.ToArray();
    }
}
