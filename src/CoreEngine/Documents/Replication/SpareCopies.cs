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
internal sealed class SpareCopies(IEngineHost host, DocumentLoans loans)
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

    private long Now => host.Loop.Shard.FreshNow();

    /// <summary>Starts a pass unless one is running, and waits for it.</summary>
    /// <param name="peers">Those that are reachable.</param>
    /// <returns>Why this replica must be unready, or null.</returns>
    internal async Task<string?> SpreadAsync(uint[] ids, uint[] peers, CancellationToken timeout)
    {
        Task pass;
        bool isOverdue;
        lock (_gate)
        {
            if (peers is [] || (ids is [] && _pass.IsCompleted))
            {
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
                    || await IsConfirmedAsync(own).ConfigureAwait(false))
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

    /// <summary>Waits for that until the loans are to be renewed.</summary>
    private static async Task<bool> IsConfirmedAsync(DocumentOpening own)
    {
        if (own.Replication is not { } document)
        {
            await Ambient.Delay(PollMs).ConfigureAwait(false);
            return false;
        }

        using var renewal = new CancellationTokenSource();
        Ambient.CancelAfter(renewal, TimeSpan.FromMilliseconds(RenewalMs));
        return await document.Copies.CompareAsync(static it => !it.IsOnlyCopy, renewal.Token).ConfigureAwait(false)
            is { IsOnlyCopy: false };
    }
}
