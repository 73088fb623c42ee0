using System;
using System.Collections.Generic;
using System.IO;
using System.Linq;
using System.Threading;
using System.Threading.Tasks;
using CoreEngine.IO;
using CoreEngine.IO.Ring;
using CoreEngine.Lifecycle;
using CoreEngine.Loop;
using CoreEngine.Model;
using CoreEngine.Protocol.Crdt.Control;
using CoreEngine.Protocol.Crdt.Sync;

namespace CoreEngine.Documents;

/// <summary>Opens a document: recovers its log, starts replication and waits until it may write.</summary>
/// <param name="partition">The shard whose named documents it stores; null for the application's own.</param>
internal sealed class DocumentOpening(
    IEngineHost host, ControlGroup control, string name, DocumentOptions options, int? partition = null)
{
    private Task<Document>? _started;
    private volatile Group? _log;
    private volatile DocumentReplication? _document;

    internal DocumentIdentity Identity { get; } = new(host.Cluster, options.Number, name);

    /// <summary>The engine opens it, and does not know the application's options.</summary>
    internal bool IsBorrowed { get; init; }

    /// <summary>It is borrowed for a loan that lasts, so healing must not close it.</summary>
    internal bool IsKept { get; set; }

    /// <summary>It is borrowed, and a peer has confirmed the changes with which it was closed.</summary>
    internal bool IsConfirmed { get; set; }

    /// <summary>Completes once a peer has it open too, or none can.</summary>
    internal TaskCompletionSource Placed { get; } = new(TaskCreationOptions.RunContinuationsAsynchronously);

    /// <summary>Set once a borrowed document is being closed.</summary>
    internal Task? Closing { get; set; }

    /// <summary>The document's log is open or being opened.</summary>
    internal bool OwnsLog => _started is { IsCompleted: false } || _log is not null;

    /// <summary>Local data is being loaded, which depends on no other replica and has no timeout.</summary>
    internal bool IsRecovering => _started is not null && _document is null && !Shard.Loop.Shard.IsLogFull;

    /// <summary>Advances while data arrives from other replicas, unless more data would not help.</summary>
    internal ulong Progress => _document is { ControlClient.AwaitsAllMembers: false } ? _log!.Frontiers.Applied : 0;

    /// <summary>Null until the log is being opened.</summary>
    internal Task<Document>? Started => _started;

    /// <summary>Null until the log is recovered.</summary>
    internal DocumentReplication? Replication => _document;

    internal DocumentLag Lag { get; } = new(host.Options.Replica, options.ClockDrift);

    /// <summary>It stores named documents, and the cluster has used documents before.</summary>
    internal bool IsEstablishedPartition => partition is not null && control.Group.Runtime.Configuration.Epoch != 0;

    private DocumentOptions Options => options;

    private IEngineShard Shard => host.Shards[partition ?? 0];

    internal async Task RegisterAsync(CancellationToken cancellationToken)
    {
        if (await DocumentRegistration.RegisterAsync(control.Group, Identity, cancellationToken).ConfigureAwait(false)
            is { } error)
        {
            throw CannotOpen(error);
        }
    }

    /// <summary>Opens the log and starts replication, once. Completes when this replica may write.</summary>
    internal Task<Document> StartAsync() => _started ??= RunAsync();

    /// <summary>Returns this opening, after checking that a later call asks for the same.</summary>
    internal DocumentOpening ResumeFor(DocumentOpening retry)
    {
        DocumentOptions other = retry.Options;
        DocumentOptions expected = options with
        {
            Types = other.Types,
            OpenTimeout = other.OpenTimeout,
            BeginsAnew = options.BeginsAnew && other.BeginsAnew,
        };
        return retry.Identity == Identity && other == expected && KindsOf(options).SetEquals(KindsOf(other))
            ? this
            : throw retry.CannotOpen(
                $"an earlier call has already loaded {Identity}. Retry with the same name and options, or restart "
                + "the engine to change them.");

        static HashSet<(byte, Type)> KindsOf(DocumentOptions source) =>
            [.. source.Types.Select(static type => (type.Kind, type.GetType()))];
    }

    /// <summary>Describes what the opening is waiting for.</summary>
    internal Task<string> ExplainAsync(CancellationToken cancellationToken)
    {
        var done = new TaskCompletionSource<string>(TaskCreationOptions.RunContinuationsAsynchronously);
        host.Loop.Post(
            () => done.SetResult(OpeningStall.Explain(host.Loop, control.Group, _document)),
            () => done.SetResult("The engine has stopped."));
        return done.Task.WaitAsync(cancellationToken);
    }

    /// <summary>Creates the document's replication and adds it to the shard's turns. Shard's thread.</summary>
    internal static DocumentReplication Join(
        EngineLoop loop,
        GroupRuntime log,
        GroupRuntime control,
        DocumentOptions options,
        ulong incarnation,
        ClockBound clock)
    {
        var settings = new SyncOptions { DriftMs = (long)options.ClockDrift.TotalMilliseconds };
        var document = new DocumentReplication(loop, log, control, settings)
        {
            Rights = new RightsLease(
                loop.Shard, new Group(control), (DocumentMachine)log.Machine, options.RightsLease, clock),
        };
        document.Waits.Quorum.Configured = options.Copies;
        var port = new ControlClientPort(loop, control, document);
        document.ControlClient = new ControlClient(port, new ControlClientOptions(
            document.Id,
            document.Name,
            loop.Shard.Replica,
            incarnation,
            log.Context.BootId,
            options.ReportEvery.Ticks * 100,
            loop.Shard.Options.Heartbeat.Ticks * 100,
            loop.Shard.Options.ElectionMax.Ticks * 100)
        {
            IsReserved = document.Machine.Directory is not null,
            WasDiscarded = log.Context.WasDiscarded,
        });
        foreach (Peer peer in loop.Shard.Options.Peers)
        {
            document.Add(peer.Replica);
        }

        loop.Service<DocumentTurns>().Add(document);
        return document;
    }

    private async Task<Document> RunAsync()
    {
        EngineLoop loop = Shard.Loop;
        if (partition > 0)
        {
            // Before the log opens: a shard disconnects from replicas that none of its groups names.
            loop.Post(ConnectShard);
        }

        Group? log = null;
        while (log is null)
        {
            try
            {
                log = _log = await OpenLogAsync().ConfigureAwait(false);
            }
            catch (EngineOpenException) when (loop.Shard.Log.IsExhausted && control.Group.Fault is null)
            {
                // The caller's timeout reports the full disk.
                await Ambient.Delay(host.Options.Heartbeat).ConfigureAwait(false);
            }
        }

        // Other replicas must not see a state that is still being recovered.
        while (!(await log.ReadAsync(Read.Probe).ConfigureAwait(false)).IsGranted)
        {
            if (log.Fault is { } fault)
            {
                throw CannotOpen(fault.Reason);
            }

            await Ambient.Delay(host.Options.Heartbeat).ConfigureAwait(false);
        }

        var joined = new TaskCompletionSource<DocumentReplication>(TaskCreationOptions.RunContinuationsAsynchronously);
        loop.Post(
            () => joined.SetResult(
                Join(loop, log.Runtime, control.Group.Runtime, options, host.Incarnation, ClockBound.Default)),
            () => joined.SetException(CannotOpen("the engine has stopped.")));
        DocumentReplication document = _document = await joined.Task.ConfigureAwait(false);
        document.Copies.IsCovered =
            () => IsBorrowed && (IsConfirmed || !loop.Service<DocumentTurns>().OnlyCopies.Contains(Identity.Id));
        if (await document.Begun.Task.ConfigureAwait(false) is { } refusal)
        {
            throw CannotOpen(refusal);
        }

        await control.Verdict.ConfigureAwait(false);
        await control.SaveActorAsync().ConfigureAwait(false);
        return new Document(log, document, control.Group);
    }

    private void ConnectShard()
    {
        DocumentTurns turns = Shard.Loop.Service<DocumentTurns>();
        turns.Serve(control.Group.Runtime);
        ControlLink link = turns.Link!;
        host.Loop.Post(() => host.Loop.Service<DocumentTurns>().Feed?.Add(link));
    }

    private async ValueTask<Group> OpenMachineAsync(GroupOptions local)
    {
        EngineLoop loop = Shard.Loop;
        EngineOptions engine = host.Options;
        ValueFiles? files = engine.HasDirectory ? new(engine, engine.Budget!, Identity) : null;
        var machine = new DocumentMachine(options.EventBytes, options.Types, partition is not null, files?.Placement)
        {
            Files = files,
        };
        Group log = await host.OpenGroupAsync(name, machine, local, CancellationToken.None).ConfigureAwait(false);
        files?.Stop = fault => loop.Post(() => loop.Fail(log.Runtime, fault), static () => { });
        return log;
    }

    private EngineOpenException CannotOpen(string reason) => new($"Cannot open {Identity}: {reason}");

    /// <summary>A corrupt log is discarded if other replicas can supply the document.</summary>
    private async ValueTask<Group> OpenLogAsync()
    {
        // BeginsAnew that is left set must not discard later writes at every start.
        string markerName = $"discarded-{options.Number}.txt";
        string? marker = host.Options.Memory is null ? Path.Combine(host.Options.Directory, markerName) : null;
        bool hasBegun = !IsBorrowed && File.Exists(marker);
        if (hasBegun && options.BeginsAnew)
        {
            host.Options.Report(
                LogEvent.OptionIgnored,
                $"{Identity} was discarded already; remove BeginsAnew. It applies again after a start without it");
        }
        else if (hasBegun)
        {
            DurableFile.Delete(host.Options.Directory, markerName);
        }
        else if (options.BeginsAnew && marker is not null)
        {
            DurableFile.Mark(host.Options.Directory, markerName, "BeginsAnew applies again after a start without it.");
        }

        GroupOptions local = new()
        {
            Group = options.Number,
            Shard = partition ?? 0,
            IsLocal = true,
            DigestEvery = 0,
            Snapshots = options.Snapshots,
            DiscardsState = options.BeginsAnew && !hasBegun,
        };
        try
        {
            return await OpenMachineAsync(local).ConfigureAwait(false);
        }
        catch (EngineOpenException corruption) when (corruption.IsCorruption && host.ConfiguredReplicas().Length > 1)
        {
            host.Options.Report(
                LogEvent.CorruptionFound,
                $"{Identity} is corrupt here and will be downloaded from the other replicas: {corruption.Message}");
            return await OpenMachineAsync(local with { DiscardsState = true }).ConfigureAwait(false);
        }
    }
}
