using System;
using System.Collections.Generic;
using System.Linq;
using System.Threading;
using System.Threading.Tasks;
using CoreEngine.IO;
using CoreEngine.Loop;
using CoreEngine.Model;
using CoreEngine.Protocol.Crdt.Control;
using CoreEngine.Protocol.Crdt.Sync;

namespace CoreEngine.Documents;

/// <summary>Opens a document: its own log, its part in the shard's turns, and its word with the control
/// group.</summary>
internal sealed class DocumentOpening(EngineHost host, Group control, string name, DocumentOptions options)
{
    private Task<Document>? _started;
    private volatile Group? _log;
    private volatile DocumentReplication? _document;

    internal DocumentIdentity Identity { get; } = new(host.Cluster, options.Number, name);

    /// <summary>The document's log is open or being opened.</summary>
    internal bool OwnsLog => _started is { IsCompleted: false } || _log is not null;

    /// <summary>Local data is being loaded, which depends on no other replica and has no timeout.</summary>
    internal bool IsRecovering => _started is not null && _document is null && !host.Loop.IsLogFull;

    /// <summary>Advances while data arrives from other replicas, unless more data would not help.</summary>
    internal ulong Progress => _document is { Keeper.AwaitsAllMembers: false } ? _log!.Frontiers.Applied : 0;

    private DocumentOptions Options => options;

    internal async Task RegisterAsync(CancellationToken cancellationToken)
    {
        if (await DocumentRegistration.RegisterAsync(control, Identity, cancellationToken).ConfigureAwait(false)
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

    /// <summary>Says what the opening is waiting for.</summary>
    internal Task<string> ExplainAsync(CancellationToken cancellationToken)
    {
        var done = new TaskCompletionSource<string>(TaskCreationOptions.RunContinuationsAsynchronously);
        host.Loop.Post(
            () => done.SetResult(OpeningStall.Explain(host.Loop, control, _document)),
            () => done.SetResult("The engine has stopped."));
        return done.Task.WaitAsync(cancellationToken);
    }

    /// <summary>From here on the document takes part in the shard's turns. Shard's thread.</summary>
    internal static DocumentReplication Join(
        EngineLoop loop,
        GroupRuntime log,
        GroupRuntime control,
        DocumentOptions options,
        ulong incarnation,
        ClockBound clock)
    {
        var settings = new SyncOptions { DriftMs = (long)options.ClockDrift.TotalMilliseconds };
        var document = new DocumentReplication(loop, log, settings)
        {
            Control = control,
            Rights = new RightsLease(
                loop, new Group(control), (DocumentMachine)log.Machine, options.RightsLease, clock),
        };
        document.Keeper = new DocumentKeeper(new KeeperPort(loop, control, document), new KeeperOptions(
            document.Number,
            document.Name,
            loop.Replica,
            incarnation,
            loop.Life,
            options.ReportEvery.Ticks * 100,
            loop.Options.Heartbeat.Ticks * 100,
            loop.Options.ElectionMax.Ticks * 100));
        foreach (Peer peer in loop.Options.Peers)
        {
            document.Add(peer.Replica);
        }

        loop.Service<DocumentTurns>().Add(document);
        return document;
    }

    private async Task<Document> RunAsync()
    {
        Group? log = null;
        while (log is null)
        {
            try
            {
                log = _log = await OpenLogAsync().ConfigureAwait(false);
            }
            catch (EngineOpenException) when (host.Loop.Log.IsExhausted && control.Fault is null)
            {
                // The caller's timeout reports the full disk.
                await Task.Delay(host.Options.Heartbeat).ConfigureAwait(false);
            }
        }

        // Other replicas must not see a state that is still being recovered.
        while (!(await log.ReadAsync(Read.Linearizable).ConfigureAwait(false)).IsGranted)
        {
            if (log.Fault is { } fault)
            {
                throw CannotOpen(fault.Reason);
            }

            await Task.Delay(host.Options.Heartbeat).ConfigureAwait(false);
        }

        EngineLoop loop = host.Loop;
        var joined = new TaskCompletionSource<DocumentReplication>(TaskCreationOptions.RunContinuationsAsynchronously);
        loop.Post(
            () => joined.SetResult(
                Join(loop, log.Runtime, control.Runtime, options, host.Incarnation, ClockBound.Default)),
            () => joined.SetException(CannotOpen("the engine has stopped.")));
        DocumentReplication document = _document = await joined.Task.ConfigureAwait(false);
        string? refusal = await document.Begun.Task.ConfigureAwait(false);
        return refusal is null ? new Document(log, document, control) : throw CannotOpen(refusal);
    }

    private EngineOpenException CannotOpen(string reason) => new($"Cannot open {Identity}: {reason}");

    /// <summary>A corrupt log is discarded if other replicas can supply the document.</summary>
    private async ValueTask<Group> OpenLogAsync()
    {
        GroupOptions local = new()
        {
            Group = options.Number,
            Shard = 0,
            IsLocal = true,
            DigestEvery = 0,
            Snapshots = options.Snapshots,
            BeginsAnew = options.BeginsAnew,
        };
        try
        {
            return await host.OpenGroupAsync(
                name, new DocumentMachine(options.EventBytes, options.Types), local, CancellationToken.None)
                .ConfigureAwait(false);
        }
        catch (EngineOpenException damage) when (damage.IsDamage && host.Options.Peers.Count > 0)
        {
            host.Options.Report(
                LogEvent.CorruptionFound,
                $"{Identity} is corrupt here and will be downloaded from the other replicas: {damage.Message}");
            return await host.OpenGroupAsync(
                name,
                new DocumentMachine(options.EventBytes, options.Types),
                local with { BeginsAnew = true },
                CancellationToken.None)
                .ConfigureAwait(false);
        }
    }
}
