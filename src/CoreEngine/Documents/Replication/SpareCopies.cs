using System;
using System.Collections.Generic;
using System.Linq;
using System.Threading;
using System.Threading.Tasks;
using CoreEngine.IO;
using CoreEngine.Lifecycle;

namespace CoreEngine.Documents;

/// <summary>Has a peer fetch the numbered documents whose changes a probe has found on this disk alone. Thread-safe.
/// </summary>
/// <remarks>A pass takes them one at a time, because the application may have closed them to save memory. A document
/// that no peer takes stays a finding of every probe.</remarks>
internal sealed class SpareCopies(IEngineHost host, DocumentOpenings documents, DocumentLoans loans)
{
    /// <summary>How long a peer may make no progress, and the pause after a pass that has failed.</summary>
    private const long StallNs = 10_000_000_000;
    private const int RenewalMs = 3000;
    private const int GraceMs = 250;
    private const int PollMs = 20;

    private readonly Lock _gate = new();
    private readonly uint _self = host.Options.Replica;
    private Task _pass = Task.CompletedTask;

    /// <summary>When the last pass began that has ended.</summary>
    private long _coveredNs = long.MinValue;
    private long _retryNs = long.MinValue;

    /// <summary>When a probe last needed no pass.</summary>
    private long _idleNs = long.MinValue;

    /// <summary>Without probes nobody relies on readiness, and the application alone places its documents.</summary>
    private bool _isProbed;

    /// <summary>Null until the engine stops.</summary>
    private Task? _handover;

    private long Now => host.Loop.Shard.FreshNow();

    private DocumentTurns Turns => host.Loop.Service<DocumentTurns>();

    /// <summary>Counts the closed documents as only copies again, if a replica has left that may have held the other.
    /// </summary>
    internal async Task RecheckAsync(CancellationToken timeout)
    {
        if (Array.FindAll(Turns.Holders.Ids, documents.HasLeft) is not [_, ..] gone)
        {
            return;
        }

        Task<UnopenedGroup[]> listing = host.ListClosedAsync(timeout);
        await ((Task)listing).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        if (listing.IsCanceled)
        {
            return;
        }

        // All survivors do this at once, so it must not make them unready as a first pass would.
        lock (_gate)
        {
            _coveredNs = long.Max(_coveredNs, _idleNs);
        }

        UnopenedGroup[] closed = await listing.ConfigureAwait(false);
        foreach (UnopenedGroup document in closed.Where(it => documents.NameOf(it.Id) is not null))
        {
            Turns.OnlyCopies.Add(document.Id);
        }

        Array.ForEach(gone, replica => Turns.Holders.Remove(replica));
    }

    /// <summary>Starts a pass unless one is running, and waits for it.</summary>
    /// <param name="peers">Those that are reachable.</param>
    /// <returns>Why this replica must be unready, or null.</returns>
    internal async Task<string?> SpreadAsync(uint[] ids, uint[] peers, CancellationToken timeout)
    {
        Task pass;
        bool isOverdue;
        lock (_gate)
        {
            _isProbed = true;
            if (peers is [] || (ids is [] && _pass.IsCompleted))
            {
                _idleNs = ids is [] ? Now : _idleNs;
                return null;
            }

            // Only a start or an outage makes the holder unready. Steady writes could otherwise do so to all replicas.
            isOverdue = peers.All(peer => host.Loop.PeerMonitor!.ReachOf(peer).SinceNs > _coveredNs);
            if (_pass.IsCompleted && (isOverdue || Now >= _retryNs))
            {
                _pass = Task.Run(() => PassAsync(ids, peers), CancellationToken.None);
            }

            pass = _pass;
        }

        // The probe may have used up its time, and a peer that has the document open says so at once.
        await pass.WaitAsync(TimeSpan.FromMilliseconds(GraceMs), Ambient.Time, CancellationToken.None)
            .ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        await pass.WaitAsync(timeout).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        return isOverdue && !pass.IsCompleted
            ? "this replica is copying documents to a peer, because no other replica may have their latest changes"
            : null;
    }

    /// <summary>The engine stops: a last pass takes the changes since the last probe, within the close timeout.
    /// </summary>
    internal Task HandOverAsync()
    {
        lock (_gate)
        {
            return _handover ??= _isProbed && Turns.OnlyCopies.Ids is not []
                ? Task.Run(LastPassAsync).WaitAsync(host.Options.CloseTimeout, Ambient.Time)
                : Task.CompletedTask;
        }
    }

    private async Task LastPassAsync()
    {
        uint[] ids = [.. Turns.OnlyCopies.Ids.Where(documents.IsStored).Except(host.ListDeclared().Keys)];
        bool[] confirmed = await Task.WhenAll(ids.Select(id => IsConfirmedAsync(documents.Find(id), GraceMs)))
            .ConfigureAwait(false);
        ids = [.. ids.Where((_, i) => !confirmed[i])];
        if (ids is [] || !host.Standing.Current.MayServe)
        {
            return;
        }

        IEnumerable<uint> peers = host.Members.Select(static it => it.Replica)
            .Where(peer => peer != _self && host.Loop.PeerMonitor!.StatusOf(peer).IsReachable);
        Task pass;
        lock (_gate)
        {
            Task earlier = _pass;
            pass = _pass = Task.Run(async () =>
            {
                await earlier.ConfigureAwait(false);
                await PassAsync(ids, [.. peers]).ConfigureAwait(false);
            });
        }

        await pass.ConfigureAwait(false);
    }

    private async Task PassAsync(uint[] ids, uint[] peers)
    {
        long beganNs = Now;
        int copied = 0;
        List<uint> willing = [.. peers];
        try
        {
            foreach (uint id in ids)
            {
                copied += await TryCopyAsync(id, willing).ConfigureAwait(false) ? 1 : 0;
            }
        }
        catch (Exception error)
        {
            // A background task: the error is logged, and a later probe starts the next pass.
            if (host.Loop.Fault is null && error is not ObjectDisposedException)
            {
                host.Options.Report(LogEvent.OnlyCopy, $"cannot copy documents to a peer: {error.Message}");
            }
        }

        loans.End(_self);
        lock (_gate)
        {
            (_coveredNs, _retryNs) = (beganNs, copied < ids.Length ? Now + StallNs : Now);
        }
    }

    /// <param name="peers">Loses those that stall, so that each delays a pass only once.</param>
    private async Task<bool> TryCopyAsync(uint id, List<uint> peers)
    {
        foreach (uint peer in peers.ToArray())
        {
            (ulong Progress, long AtNs) last = (0, Now);
            while (await loans.RequestAsync(peer, id).ConfigureAwait(false) is { } progress
                && await loans.LendAsync(_self, id, default).ConfigureAwait(false) is { } own)
            {
                if ((progress == DocumentLoans.InUse && !own.IsBorrowed)
                    || await IsConfirmedAsync(own, RenewalMs).ConfigureAwait(false))
                {
                    return true;
                }

                last = progress == last.Progress && !own.IsRecovering ? last : (progress, Now);
                if (Now - last.AtNs > StallNs)
                {
                    _ = peers.Remove(peer);
                    break;
                }
            }
        }

        return false;
    }

    /// <summary>Waits a limited time for that. A closed document is not confirmed.</summary>
    private static async Task<bool> IsConfirmedAsync(DocumentOpening? own, int waitMs)
    {
        if (own?.Replication is not { } document)
        {
            await Ambient.Delay(PollMs).ConfigureAwait(false);
            return false;
        }

        using var timeout = new CancellationTokenSource();
        Ambient.CancelAfter(timeout, TimeSpan.FromMilliseconds(waitMs));
        return await document.Copies.CompareAsync(static it => !it.IsOnlyCopy, timeout.Token).ConfigureAwait(false)
            is { IsOnlyCopy: false };
    }
}
