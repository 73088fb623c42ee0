using System;
using System.Collections.Generic;
using System.Linq;
using System.Threading;
using System.Threading.Tasks;
using CoreEngine.IO;
using CoreEngine.Lifecycle;
using CoreEngine.Protocol.Crdt;
using CoreEngine.Protocol.Crdt.Custom;
using CoreEngine.Protocol.Membership;
using CoreEngine.Recovery;

namespace CoreEngine.Documents;

/// <summary>Tracks an engine's calls to open documents, so that each one ends and can be retried.</summary>
/// <remarks>Thread-safe.</remarks>
internal sealed class DocumentOpenings
{
    private static readonly TimeSpan CheckPeriod = TimeSpan.FromMilliseconds(250);

    private readonly IEngineHost _host;
    private readonly ShardPlacement _placement;
    private readonly Lock _gate = new();
    private readonly Lock _controlGate = new();

    /// <summary>Documents that are open or have a call in flight.</summary>
    private readonly Dictionary<uint, DocumentOpening> _claimed = [];

    /// <summary>Openings whose caller left after the log was started. The next call for the document
    /// resumes them.</summary>
    private readonly Dictionary<uint, DocumentOpening> _abandoned = [];

    /// <summary>Documents that the engine has opened to restore their copy. Each stays open until it has healed,
    /// or the application opens it with its own options.</summary>
    private readonly Dictionary<uint, DocumentOpening> _borrowed = [];

    /// <summary>Counts first openings: while they complete, the others are queued rather than stalled.</summary>
    private long _created;
    private Task<ControlGroup>? _control;

    internal DocumentOpenings(IEngineHost host, ShardPlacement placement)
    {
        (_host, _placement) = (host, placement);
        Catalog = new DocumentCatalog(host, this);
    }

    internal DocumentCatalog Catalog { get; }

    /// <summary>Null until the engine has started.</summary>
    internal SpareCopies? Spares { get; set; }

    /// <summary>Writes to the data directory, and ends soon after the control group.</summary>
    internal Task Recording { get; private set; } = Task.CompletedTask;

    /// <summary>The documents and partitions that are open, opening or stopped.</summary>
    internal DocumentOpening[] All
    {
        get
        {
            lock (_gate)
            {
                return [.. _claimed.Values, .. _abandoned.Values, .. _borrowed.Values, .. Catalog.Partitions];
            }
        }
    }

    /// <inheritdoc cref="_claimed"/>
    internal uint[] Claimed
    {
        get
        {
            lock (_gate)
            {
                return [.. _claimed.Keys];
            }
        }
    }

    /// <summary>The control group's members, or null while their last change is not applied here.</summary>
    internal Configuration? AppliedMembers => _control is { IsCompletedSuccessfully: true, Result.Group: var control }
        && control.Runtime.Configuration is { Epoch: > 0 } members && control.Frontiers.Applied >= members.Epoch
        ? members
        : null;

    internal bool IsStored(uint id) => _placement.Contains(id);

    /// <summary>Returns the control group, which all documents share. The first call opens it.</summary>
    /// <exception cref="EngineOpenException">It cannot be opened. The next call tries again.</exception>
    internal Task<ControlGroup> ControlAsync(CancellationToken cancellationToken)
    {
        lock (_controlGate)
        {
            if (_control is null || _control.IsFaulted)
            {
                _control = OpenControlAsync();
            }

            return _control.WaitAsync(cancellationToken);
        }
    }

    internal async ValueTask<Document> OpenAsync(
        string name, DocumentOptions options, CancellationToken cancellationToken)
    {
        options = options with { Types = CopyOf(options.Types) };
        cancellationToken.ThrowIfCancellationRequested();
        ControlGroup control = await ControlAsync(cancellationToken).ConfigureAwait(false);
        DocumentOpening opening = Claim(new DocumentOpening(_host, control, name, options));
        bool isOpen = false;
        try
        {
            await CloseBorrowedAsync(options, cancellationToken).ConfigureAwait(false);
            if (!_placement.Contains(options.Number))
            {
                // Register first: the local log would keep a refused name for good.
                await WaitAsync(opening, opening.RegisterAsync, options, cancellationToken).ConfigureAwait(false);
                _ = Interlocked.Increment(ref _created);
            }

            Task<Document> started = opening.StartAsync();
            await WaitAsync(opening, started.WaitAsync, options, cancellationToken).ConfigureAwait(false);
            isOpen = true;
            Document document = await started.ConfigureAwait(false);

            // Before the first change, because a crash leaves no time to compare.
            DocumentTurns turns = _host.Loop.Service<DocumentTurns>();
            turns.OnlyCopies.Add(options.Number);
            turns.Spares.Remove(options.Number);
            var closing = new Lazy<Task>(() => CloseAsync(document));
            document.CloseLog = () => closing.Value;
            document.Replication.Waits.Quorum.Lingers = () => Spares?.Hurry();

            // A document needs no peer to serve. Health reports the changes that none has.
            await (Spares?.PlaceAsync(opening, cancellationToken) ?? Task.CompletedTask)
                .ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
            return document;
        }
        finally
        {
            if (!isOpen)
            {
                Release(opening);
            }
        }
    }

    /// <summary>The name of a registered, numbered document, or null.</summary>
    internal string? NameOf(uint id)
    {
        if (_control is not { IsCompletedSuccessfully: true } control)
        {
            return null;
        }

        var machine = (ControlMachine)control.Result.Group.Runtime.Machine;
        lock (machine.Gate)
        {
            return machine.State.Find(id)?.Name is { } name && !DocumentPartitions.IsPartition(id, name) ? name : null;
        }
    }

    /// <summary>Whether a replica's removal is applied here, so that <see cref="NameOf"/> knows all that it stored.
    /// </summary>
    internal bool HasLeft(uint replica) => AppliedMembers is { } members && members.Find(replica) is null;

    /// <summary>Waits until this replica has caught up with the control group. False after the timeout.</summary>
    internal async Task<bool> CatchUpAsync(CancellationToken timeout)
    {
        try
        {
            ControlGroup control = await ControlAsync(timeout).ConfigureAwait(false);
            while (!(await control.Group.ReadAsync(Read.Probe, timeout).ConfigureAwait(false)).IsGranted)
            {
                await Ambient.Delay(_host.Options.Heartbeat, timeout).ConfigureAwait(false);
            }

            return true;
        }
        catch (Exception error) when (error is OperationCanceledException or EngineOpenException)
        {
            return false;
        }
    }

    /// <summary>The opening of a numbered document, or null if it is closed.</summary>
    internal DocumentOpening? Find(uint id)
    {
        lock (_gate)
        {
            return _borrowed.GetValueOrDefault(id) ?? _claimed.GetValueOrDefault(id)
                ?? _abandoned.GetValueOrDefault(id);
        }
    }

    /// <summary>Marks a document that is about to be stored here only because it is borrowed. Blocks once.</summary>
    internal void MarkIfSpare(uint id)
    {
        if (!IsStored(id) && Find(id) is null && NameOf(id) is not null)
        {
            _host.Loop.Service<DocumentTurns>().Spares.Add(id);
        }
    }

    /// <summary>Opens such a document unless it is open. Returns whether it did.</summary>
    internal bool TryBorrow(uint id)
    {
        string? name = NameOf(id);
        MarkIfSpare(id);
        lock (_gate)
        {
            if (name is null || _claimed.ContainsKey(id) || _abandoned.ContainsKey(id) || _borrowed.ContainsKey(id))
            {
                return false;
            }

            _borrowed[id] = new(_host, _control!.Result, name, new() { Number = id }) { IsBorrowed = true };
            _ = _borrowed[id].StartAsync();
            return true;
        }
    }

    /// <summary>Closes those of these documents that are borrowed, unless a loan keeps them.</summary>
    internal Task ReturnAsync(IEnumerable<uint> ids) => Task.WhenAll(All
        .Where(static it => it is { IsBorrowed: true, IsKept: false, Started.IsCompleted: true })
        .IntersectBy(ids, static it => it.Identity.Id).Select(ReturnAsync));

    internal static IObjectType[] CopyOf(IReadOnlyList<IObjectType> types)
    {
        if (types is null || types.Any(static type => type is null))
        {
            throw new ArgumentException("DocumentOptions.Types must not be null or contain null.", nameof(types));
        }

        var kinds = new HashSet<byte>();
        foreach (IObjectType type in types)
        {
            if (type.Kind < (byte)ObjectKind.Custom || !kinds.Add(type.Kind))
            {
                throw new ArgumentException(
                    $"DocumentOptions.Types: kind {type.Kind} of {type.GetType().Name} is taken. Give each type its "
                    + "own kind from 64 to 255.",
                    nameof(types));
            }
        }

        return [.. types];
    }

    private async Task<ControlGroup> OpenControlAsync()
    {
        GroupOptions options = ControlGroup.Options with { RemovedAt = _host.Roster.Record.Current.RetiredAt };
        var machine = new ControlMachine { Standing = _host.Standing };
        Group group = await _host.OpenGroupAsync(ControlGroup.Name, machine, options, default).ConfigureAwait(false);
        var control = new ControlGroup(group) { Verdict = Retirement.AwaitVerdictAsync(group, _host) };
        Recording = Retirement.RecordAsync(group, _host.Standing.Fence, options.RemovedAt);
        _host.Loop.Post(() =>
        {
            DocumentTurns turns = _host.Loop.Service<DocumentTurns>();
            turns.Serve(control.Group.Runtime);
            turns.Feed!.PartitionsRegistered = () => _ = Catalog.StartAsync();
        });
        return control;
    }

    /// <summary>The caller has claimed the document.</summary>
    private async Task CloseBorrowedAsync(DocumentOptions options, CancellationToken cancellationToken)
    {
        DocumentOpening? borrowed;
        lock (_gate)
        {
            if (!_borrowed.TryGetValue(options.Number, out borrowed))
            {
                return;
            }
        }

        // It may have failed for lack of the application's options.
        Task ended = Task.WhenAny(borrowed.StartAsync());
        await WaitAsync(borrowed, ended.WaitAsync, options, cancellationToken).ConfigureAwait(false);
        await ReturnAsync(borrowed).ConfigureAwait(false);
    }

    /// <summary>Closes it once, however many callers ask.</summary>
    internal Task ReturnAsync(DocumentOpening borrowed)
    {
        uint id = borrowed.Identity.Id;
        lock (_gate)
        {
            return borrowed.Closing ??= Task.Run(CloseOnceAsync);
        }

        async Task CloseOnceAsync()
        {
            await _host.Shards[0].CloseDocumentAsync(id).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
            lock (_gate)
            {
                _ = _borrowed.Remove(id);
            }
        }
    }

    private async Task CloseAsync(Document document)
    {
        // If the engine has stopped, so has the document.
        await _host.Shards[0].CloseDocumentAsync(
            document.Number).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        lock (_gate)
        {
            _ = _claimed.Remove(document.Number);
        }

        Spares?.Schedule();
    }

    private DocumentOpening Claim(DocumentOpening wanted)
    {
        uint id = wanted.Identity.Id;
        lock (_gate)
        {
            DocumentOpening opening = _abandoned.GetValueOrDefault(id) is { OwnsLog: true } earlier
                ? earlier.ResumeFor(wanted)
                : wanted;
            _ = _abandoned.Remove(id);
            return _claimed.TryAdd(id, opening) ? opening : throw new ArgumentException(
                $"Document {id} is open already, or is being opened. Open it once and share the Document, which "
                + "is thread-safe.");
        }
    }

    private void Release(DocumentOpening opening)
    {
        lock (_gate)
        {
            _ = _claimed.Remove(opening.Identity.Id);
            if (opening.OwnsLog)
            {
                _abandoned[opening.Identity.Id] = opening;
            }
        }
    }

    /// <summary>Runs a step until it ends, is cancelled, or has made no progress for the timeout.</summary>
    internal async Task WaitAsync(
        DocumentOpening opening,
        Func<CancellationToken, Task> step,
        DocumentOptions options,
        CancellationToken cancellationToken)
    {
        using var stop = CancellationTokenSource.CreateLinkedTokenSource(cancellationToken);
        Task work = step(stop.Token);
        (ulong, long) seen = (opening.Progress, Interlocked.Read(ref _created));
        TimeSpan stalled = TimeSpan.Zero;
        while (stalled < options.OpenTimeout || options.OpenTimeout == Timeout.InfiniteTimeSpan)
        {
            await work.WaitAsync(CheckPeriod, Ambient.Time, cancellationToken)
                .ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
            if (cancellationToken.IsCancellationRequested)
            {
                // Disposing the linked source could otherwise unlink it before it is cancelled.
                await stop.CancelAsync().ConfigureAwait(false);
                throw new OperationCanceledException(cancellationToken);
            }

            if (work.IsCompleted)
            {
                await work.ConfigureAwait(false);
                return;
            }

            (ulong, long) now = (opening.Progress, Interlocked.Read(ref _created));
            stalled = now == seen && !opening.IsRecovering ? stalled + CheckPeriod : TimeSpan.Zero;
            seen = now;
        }

        await stop.CancelAsync().ConfigureAwait(false);
        throw new EngineOpenException(
            $"Cannot open {opening.Identity}: no progress within DocumentOptions.OpenTimeout ({options.OpenTimeout}). "
            + $"{await opening.ExplainAsync(cancellationToken).ConfigureAwait(false)} The call can be retried.",
            new TimeoutException());
    }
}
