using System;
using System.Buffers;
using System.Buffers.Binary;
using System.Collections.Concurrent;
using System.Collections.Generic;
using System.IO;
using System.Linq;
using System.Numerics;
using System.Runtime.InteropServices;
using System.Threading;

namespace CoreEngine.Hosting.Caching;

/// <summary>What a hybrid cache adds to the state: tags, and when each key or tag last changed.</summary>
/// <remarks>Only the state machine changes it. Any thread may read it.</remarks>
internal sealed class HybridIndex
{
    /// <summary>The tag that every entry has.</summary>
    internal const string Wildcard = "*";
    internal const int ChangesBytes = (Slots + 1) * sizeof(long);
    internal const int RecordBytes = 160;

    private const int Slots = 65_536;

    private readonly ConcurrentDictionary<string, HybridItem> _items = new(StringComparer.Ordinal);
    private readonly Dictionary<string, CacheTag> _tags = new(StringComparer.Ordinal);

    /// <summary>By hash, the position of the last change; the wildcard has the last slot. Its size is fixed, so a
    /// collision refuses a factory's result, which its writer then repeats.</summary>
    private readonly long[] _changes = new long[Slots + 1];

    /// <summary>Not replicated: what this process's running factories and local entries depend on.</summary>
    private readonly Dictionary<(string Text, bool IsTag), WatchedName> _watched = [];
    private readonly Lock _watchGate = new();
    private long _position;

    /// <summary>Not replicated: no tag was removed after this position.</summary>
    private long _tagRemovedAt;

    /// <summary>The number of unconditional writes and removals in the log so far.</summary>
    internal long Position => Volatile.Read(ref _position);

    /// <summary>The position of the last removal of the wildcard, or 0.</summary>
    internal long ClearedAt => Volatile.Read(ref _changes[Slots]);

    internal int WatchedNames => _watched.Count;

    internal HybridItem? Find(string key) =>
        _items.TryGetValue(key, out HybridItem? item) && !item.IsRemovedAt(long.MaxValue) ? item : null;

    internal bool MayHaveChanged(string key, string[] tags, long since) => ChangedAt(key, tags) > since;

    /// <summary>A position after which neither the key nor one of these tags has changed.</summary>
    internal long ChangedAt(string key, string[] tags)
    {
        long last = long.Max(ClearedAt, Volatile.Read(ref SlotOf(key, isTag: false)));
        foreach (string tag in tags)
        {
            last = long.Max(last, Volatile.Read(ref SlotOf(tag, isTag: true)));
        }

        return last;
    }

    /// <summary>A position after which neither the key nor any tag has changed.</summary>
    internal long ChangedAt(string key) =>
        long.Max(Volatile.Read(ref _tagRemovedAt), Volatile.Read(ref SlotOf(key, isTag: false)));

    /// <summary>Decides whether a value may be stored, and records it if it is a change.</summary>
    internal bool Admit(string key, byte[] value)
    {
        if (!HybridValue.TryRead(value, out HybridValue header, out _))
        {
            return false;
        }

        if (header.Since == HybridValue.Unconditional)
        {
            RecordChange(key);
        }

        return !MayHaveChanged(key, header.Tags, header.Since);
    }

    /// <summary>Publishes the position last, so that a reader of it finds all changes up to it in the watches.
    /// </summary>
    internal void RecordChange(string name, bool isTag = false)
    {
        lock (_watchGate)
        {
            long next = _position + 1;
            if (_watched.TryGetValue((name, isTag), out WatchedName? watched))
            {
                Volatile.Write(ref watched.ChangedAt, next);
            }

            Volatile.Write(ref SlotOf(name, isTag), next);
            Volatile.Write(ref _tagRemovedAt, isTag ? next : _tagRemovedAt);
            Volatile.Write(ref _position, next);
        }
    }

    internal ChangeWatch Watch(string key, string[] tags)
    {
        lock (_watchGate)
        {
            return new(this, _position, [Hold(key, false), Hold(Wildcard, true), .. tags.Select(it => Hold(it, true))]);
        }

        WatchedName Hold(string text, bool isTag)
        {
            WatchedName name =
                CollectionsMarshal.GetValueRefOrAddDefault(_watched, (text, isTag), out _) ??= new((text, isTag));
            name.Watches++;
            return name;
        }
    }

    internal void Unwatch(WatchedName[] names)
    {
        lock (_watchGate)
        {
            foreach (WatchedName name in names)
            {
                if (--name.Watches == 0)
                {
                    _ = _watched.Remove(name.Id);
                }
            }
        }
    }

    internal void RemoveTag(string name)
    {
        RecordChange(name, isTag: true);
        if (_tags.Remove(name, out CacheTag? tag))
        {
            Volatile.Write(ref tag.RemovedAt, _position);
        }
    }

    /// <summary>Replaces the key's item in one step, so that no reader finds it missing.</summary>
    internal HybridItem Add(string key, byte[] value, long deadline)
    {
        if (!HybridValue.TryRead(value, out HybridValue header, out int length))
        {
            throw new InvalidDataException("An entry of the hybrid cache has no valid header.");
        }

        return _items[key] = new HybridItem(value.AsMemory(length), header.IsNull)
        {
            Deadline = deadline,
            Tags = [Acquire(Wildcard), .. header.Tags.Select(Acquire)],
            Size = length + ((header.Tags.Length + 1) * RecordBytes),
        };
    }

    internal void Remove(string key, HybridItem item)
    {
        _ = _items.TryRemove(KeyValuePair.Create(key, item));
        foreach (CacheTag tag in item.Tags)
        {
            tag.Entries--;
            if (tag is { Entries: 0, RemovedAt: 0 })
            {
                _ = _tags.Remove(tag.Name);
            }
        }
    }

    internal long[] CaptureChanges() => [.. _changes];

    internal static void WriteChanges(long[] changes, IBufferWriter<byte> writer)
    {
        foreach (long position in changes)
        {
            BinaryPrimitives.WriteInt64LittleEndian(writer.GetSpan(sizeof(long)), position);
            writer.Advance(sizeof(long));
        }
    }

    internal void RestoreChanges(ReadOnlySpan<byte> bytes)
    {
        for (int i = 0; i < _changes.Length; i++)
        {
            _changes[i] = BinaryPrimitives.ReadInt64LittleEndian(bytes[(i * sizeof(long))..]);
        }

        _position = _tagRemovedAt = _changes.Max();
    }

    private CacheTag Acquire(string name)
    {
        CacheTag tag = CollectionsMarshal.GetValueRefOrAddDefault(_tags, name, out _) ??= new(name);
        tag.Entries++;
        return tag;
    }

    private ref long SlotOf(string name, bool isTag)
    {
        uint hash = isTag ? 1u : 2u;
        foreach (char unit in name)
        {
            hash = BitOperations.Crc32C(hash, unit);
        }

        return ref _changes[isTag && name == Wildcard ? Slots : hash % Slots];
    }
}
