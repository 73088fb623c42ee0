using System;
using System.Diagnostics.CodeAnalysis;
using System.IO;
using System.IO.MemoryMappedFiles;
using System.Runtime.CompilerServices;
using System.Runtime.InteropServices;
using System.Threading;
using CoreEngine.Context;
using CoreEngine.IO;
using CoreEngine.IO.Ring;
using CoreEngine.Model;

namespace CoreEngine.Releases;

/// <summary>Where a group's state machine is, in a form that outlives the process.</summary>
[StructLayout(LayoutKind.Sequential, Size = Bytes)]
internal struct MarkerPage
{
    internal const int Bytes = 256;

    /// <summary>The entry that the state machine has entered; 0 between batches and after an orderly stop.</summary>
    internal ulong Index;
    internal ulong Stamp;

    /// <summary>The highest index that has been applied here, and its complement as a check.</summary>
    internal ulong Applied;
    internal ulong AppliedCheck;

    /// <summary>Entries up to this index may have been applied although <see cref="Applied"/> is lower.</summary>
    internal ulong UnknownUpTo;

    /// <summary>The start of the operating system. Within one, no write to the page is lost.</summary>
    internal ulong SystemStart;

    /// <summary>The entry in which the process has ended <see cref="Ends"/> times in a row with this build.</summary>
    internal ulong EndedIn;
    internal ulong Ends;
    internal ulong Build;

    /// <summary>The last entry that raises the application version, and the version before it.</summary>
    internal ulong RiseIndex;
    internal ulong RiseFrom;

    /// <summary>1 if every member can skip an entry together with those behind it.</summary>
    internal ulong SkipsRest;
    internal CallPage Call;
}

/// <summary>The part of a <see cref="MarkerPage"/> that belongs to <see cref="CallMarker"/>.</summary>
[StructLayout(LayoutKind.Sequential)]
internal struct CallPage
{
    internal const int NameBytesMax = 63;

    /// <summary>The hash of the command that the leader is running, or 0.</summary>
    internal ulong Running;

    /// <summary>The commands in which the last processes have ended, newest first. 0 is none.</summary>
    internal Hashes Ends;
    internal NameBytes Name;
    internal byte NameLength;

    [InlineArray(8)]
    internal struct Hashes
    {
        private ulong _first;
    }

    [InlineArray(NameBytesMax)]
    internal struct NameBytes
    {
        private byte _first;
    }
}

/// <summary>What a replica without a data directory keeps of a typed group across its restarts.</summary>
internal sealed class CommandNotes
{
    internal MarkerPage Page;

    internal string[] Skipped { get; set; } = [];

    /// <summary>Stands for the file that a replay is checked against.</summary>
    internal byte[]? Replay { get; set; }
}

/// <summary>Keeps a <see cref="MarkerPage"/> in a mapped file. A write is a plain store, which the operating system
/// keeps however the process ends. Nothing is synced, so a power loss leaves an older page.</summary>
[SuppressMessage("Design", "CA1001", Justification = "Close releases the view, unless a worker may still write to it")]
internal sealed unsafe class CommandMarker
{
    private static readonly ulong SystemStart = ReadSystemStart();

    private readonly Lock _lock = new();
    private SafeHandle? _view;

    /// <summary>The start of <see cref="_view"/>, which is as long as the page. Null if there is no open file.
    /// </summary>
    private volatile MarkerPage* _mapped;
    private volatile CommandNotes _notes;
    private int _holders;

    /// <param name="notes">Used if there is no file.</param>
    internal CommandMarker(GroupContext group, bool hasDirectory, CommandNotes notes, ulong build)
    {
        _notes = notes;
        if (hasDirectory)
        {
            Map(group);
        }

        ref MarkerPage page = ref Page;
        ulong start = _view is null ? 1 : SystemStart;
        page = page.AppliedCheck == ~page.Applied ? page : default;
        bool isRebooted = page.SystemStart != start;
        FollowsSameBuild = !isRebooted && page.Build == build;
        if (page.Index != 0 && FollowsSameBuild)
        {
            (page.Ends, page.EndedIn) = (page.EndedIn == page.Index ? ulong.Min(page.Ends, 8) + 1 : 1, page.Index);
            Interrupted = (page.Index, page.Stamp, page.Ends);
        }

        // A log that was repaired or replaced may use the higher indexes again.
        ulong last = group.Suffix.LastIndex;
        page.UnknownUpTo = isRebooted || start == 0 ? last : ulong.Min(page.UnknownUpTo, last);
        (page.Index, page.SystemStart, page.Ends, page.Build) = (0, start, page.Build == build ? page.Ends : 0, build);
        AppliedBefore = ulong.Min(page.Applied, last);
        (page.Applied, page.AppliedCheck) = (AppliedBefore, ~AppliedBefore);
    }

    /// <summary>The entry in which the last process ended, and how often in a row one has; default if none.</summary>
    internal (ulong Index, ulong Stamp, ulong Ends) Interrupted { get; }

    /// <summary>The page is as the last process has left it, and that had the same code.</summary>
    internal bool FollowsSameBuild { get; }

    /// <summary>An earlier start has applied every entry up to this index.</summary>
    internal ulong AppliedBefore { get; }

    /// <summary>Only the thread that has the state machine may use it. Others call <see cref="Read"/>.</summary>
    internal ref MarkerPage Page
    {
        get
        {
            MarkerPage* mapped = _mapped;
            return ref mapped is null ? ref _notes.Page : ref *mapped;
        }
    }

    /// <summary>The group has been deleted.</summary>
    internal static void Delete(EngineOptions options, uint group)
    {
        if (File.Exists(PathOf(options, group)))
        {
            File.Delete(PathOf(options, group));
        }
    }

    /// <summary>Any thread.</summary>
    internal MarkerPage Read()
    {
        lock (_lock)
        {
            return Page;
        }
    }

    /// <summary>Any thread: keeps the page mapped until <see cref="Release"/>.</summary>
    internal void Hold()
    {
        lock (_lock)
        {
            _ = Interlocked.Increment(ref _holders);
        }
    }

    internal void Release() => Interlocked.Decrement(ref _holders);

    internal void Enter(ulong index, ulong stamp)
    {
        ref MarkerPage page = ref Page;
        page.Stamp = stamp;
        Volatile.Write(ref page.Index, index);
    }

    /// <summary>A batch has ended. None of its commands has been acknowledged yet.</summary>
    /// <param name="applied">Its last index, or 0 if it has failed.</param>
    internal void Leave(ulong applied)
    {
        ref MarkerPage page = ref Page;
        page.Index = 0;
        page.Ends = applied >= page.EndedIn ? 0 : page.Ends;
        applied = ulong.Max(applied, page.Applied);
        (page.Applied, page.AppliedCheck) = (applied, ~applied);
    }

    /// <summary>The group has stopped, so the process's end is not its doing. May be repeated.</summary>
    /// <param name="isInUse">A worker may still hold the page, so only the view's finalizer may unmap it.</param>
    internal void Close(bool isInUse)
    {
        lock (_lock)
        {
            (Page.Index, Page.Call.Running) = (0, 0);
            _notes = new() { Page = Page };
            _mapped = null;
            if (!isInUse && Volatile.Read(ref _holders) == 0)
            {
                _view?.Dispose();
                _view = null;
            }
        }
    }

    private static string PathOf(EngineOptions options, uint group) =>
        Path.Combine(options.Directory, $"command-{group}.mark");

    /// <returns>0 if the system does not say.</returns>
    private static ulong ReadSystemStart()
    {
        try
        {
            return OperatingSystem.IsLinux()
                ? Digest.Of(File.ReadAllBytes("/proc/sys/kernel/random/boot_id")).First
                : 0;
        }
        catch (Exception error) when (error is IOException or UnauthorizedAccessException)
        {
            return 0;
        }
    }

    [SuppressMessage("Reliability", "CA2000", Justification = "the view's handle owns the mapping")]
    private void Map(GroupContext group)
    {
        string path = PathOf(group.EngineOptions, group.Id);
        try
        {
            // An ordinary write allocates the block, and can report a full disk. A store cannot.
            using FileStream file = PrivateFiles.Create(path, FileMode.OpenOrCreate);
            Span<byte> bytes = stackalloc byte[MarkerPage.Bytes];
            bytes[file.ReadAtLeast(bytes, bytes.Length, throwOnEndOfStream: false)..].Clear();
            file.Position = 0;
            file.Write(bytes);
            file.SetLength(bytes.Length);
            file.Flush();
            using var map = MemoryMappedFile.CreateFromFile(
                file, null, 0, MemoryMappedFileAccess.ReadWrite, HandleInheritability.None, leaveOpen: true);

            // Disposing the view would sync the file on the shard's thread. Disposing its handle only unmaps it.
            _view = map.CreateViewAccessor(0, MarkerPage.Bytes).SafeMemoryMappedViewHandle;
            _mapped = (MarkerPage*)_view.DangerousGetHandle();
        }
        catch (Exception error) when (error is IOException or UnauthorizedAccessException)
        {
            group.Report(
                LogEvent.CommandFailed,
                $"a command that ends this process will not be named, because {path} cannot be mapped: "
                + error.Message);
        }
    }
}
