using System;
using System.Collections.Generic;
using System.IO;
using System.Linq;
using CoreEngine.Model;
using Microsoft.Win32.SafeHandles;

namespace CoreEngine.Simulation.Engines;

/// <summary>One machine's disk: its free space, its faults, and the changes that no fsync has covered yet.</summary>
/// <remarks>It sees only what goes through a ring. SQLite and scratch files are neither limited nor torn.</remarks>
/// <param name="canLosePower">False saves the cost of recording.</param>
internal sealed class Volume(Prng random, bool canLosePower)
{
    private const int SectorBytes = 512;

    private readonly List<UnsyncedWrite> _writes = [];
    private readonly List<UnsyncedName> _names = [];

    /// <summary>Raised when the process ends, for the rings to give up what is in flight.</summary>
    internal event Action? Detached;

    /// <summary>How much files may still grow, or null for no limit. Deleting a file raises it.</summary>
    internal long? FreeBytes { get; set; }

    /// <summary>How often a file could not grow.</summary>
    internal long Overflows { get; private set; }

    /// <summary>While set, operations start but do not complete.</summary>
    internal bool IsStalled { get; set; }

    /// <summary>How many writes succeed before one fails with an I/O error, or null if none fails.</summary>
    internal int? WritesUntilFailure { get; set; }

    internal long FailedWrites { get; private set; }

    /// <summary>How many unsynced writes the power cuts have met.</summary>
    internal long TornWrites { get; private set; }

    /// <summary>From a crash until <see cref="Attach"/>, every operation fails without any effect.</summary>
    internal bool IsDetached { get; private set; }

    /// <summary>The process is killed. The operating system keeps what it has written.</summary>
    internal void Crash()
    {
        Detached?.Invoke();
        IsDetached = true;
    }

    /// <summary>Each unsynced sector survives by chance, and so does a prefix of the unsynced names.</summary>
    internal void CutPower()
    {
        Crash();
        foreach (UnsyncedWrite write in Enumerable.Reverse(_writes).Where(static it => File.Exists(it.Path)))
        {
            Tear(write);
            TornWrites++;
        }

        int kept = (int)random.Between(0, _names.Count + 1);
        foreach (UnsyncedName name in _names.Skip(kept).Reverse())
        {
            name.Undo();
        }

        SyncAll();
    }

    /// <summary>The old process has gone, and a new one may use the disk.</summary>
    internal void Attach() => (IsDetached, IsStalled) = (false, false);

    /// <summary>Makes everything durable, as unmounting does.</summary>
    internal void SyncAll()
    {
        _writes.Clear();
        _names.Clear();
    }

    internal bool TryGrow(long bytes)
    {
        bool fits = bytes <= 0 || !(FreeBytes < bytes);
        FreeBytes -= fits ? long.Max(0, bytes) : 0;
        Overflows += fits ? 0 : 1;
        return fits;
    }

    /// <summary>Counts a write, and returns false if it is the one that fails.</summary>
    internal bool TryWrite()
    {
        bool fails = WritesUntilFailure == 0;
        WritesUntilFailure = fails ? null : WritesUntilFailure - 1;
        FailedWrites += fails ? 1 : 0;
        return !fails;
    }

    /// <summary>Call it before the bytes change.</summary>
    internal void Writing(string path, SafeFileHandle file, long offset, int length, bool isDurable)
    {
        if (isDurable)
        {
            _ = _writes.RemoveAll(it =>
                it.Path == path && it.Offset < offset + length && offset < it.Offset + it.Before.Length);
        }
        else if (canLosePower)
        {
            byte[] before = new byte[length];
            _ = RandomAccess.Read(file, before, offset);
            _writes.Add(new UnsyncedWrite(offset, before) { Path = path });
        }
    }

    internal void Synced(string path) => _writes.RemoveAll(it => it.Path == path);

    internal void SyncedDirectory(string directory) => _names.RemoveAll(it => it.Directory == directory);

    internal void Created(string path) => Record(path, () => File.Delete(path));

    internal void Delete(string path)
    {
        Record(path, Release(path));
        File.Delete(path);
    }

    /// <summary>Replaces the target in one step, which a power cut keeps or loses as a whole.</summary>
    internal void Rename(string source, string target)
    {
        Action? restoreTarget = File.Exists(target) ? Release(target) : null;
        File.Move(source, target, overwrite: true);
        _writes.FindAll(it => it.Path == source).ForEach(it => it.Path = target);
        Record(source, () =>
        {
            // Code that does not use a ring may have deleted it since.
            if (File.Exists(target))
            {
                File.Move(target, source, overwrite: true);
            }

            restoreTarget?.Invoke();
        });
    }

    /// <summary>Frees the space of a file that is about to go.</summary>
    /// <returns>What brings it back.</returns>
    private Action Release(string path)
    {
        FreeBytes += new FileInfo(path).Length;
        Synced(path);
        byte[] content = canLosePower ? File.ReadAllBytes(path) : [];
        return () => File.WriteAllBytes(path, content);
    }

    private void Record(string path, Action undo)
    {
        if (canLosePower)
        {
            _names.Add(new UnsyncedName(Path.GetDirectoryName(path)!, undo));
        }
    }

    private void Tear(UnsyncedWrite write)
    {
        using SafeFileHandle file =
            File.OpenHandle(write.Path, FileMode.Open, FileAccess.Write, FileShare.ReadWrite | FileShare.Delete);
        int lostOutOf4 = (int)random.Between(0, 5);
        for (int at = 0; at < write.Before.Length; at += SectorBytes)
        {
            if (random.Chance(lostOutOf4, 4))
            {
                int length = int.Min(SectorBytes, write.Before.Length - at);
                RandomAccess.Write(file, write.Before.AsSpan(at, length), write.Offset + at);
            }
        }
    }

    private sealed record UnsyncedWrite(long Offset, byte[] Before)
    {
        internal required string Path { get; set; }
    }

    private sealed record UnsyncedName(string Directory, Action Undo);
}
