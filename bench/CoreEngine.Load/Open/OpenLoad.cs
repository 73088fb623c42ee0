using System;
using System.Diagnostics;
using System.IO;
using System.Linq;
using System.Threading;
using System.Threading.Tasks;
using CoreEngine.Cli.Bench;
using CoreEngine.Load.Cluster;
using CoreEngine.Model;

namespace CoreEngine.Load.Open;

/// <summary>An open loop of proposals to a group in this process.</summary>
internal sealed class OpenLoad : IOpenTarget
{
    /// <summary>Longer than a proposal may stay undecided.</summary>
    private static readonly TimeSpan EndTimeout = TimeSpan.FromSeconds(20);

    private readonly Group _group;
    private readonly OpenLoop _loop;
    private readonly OpenPlaces _places;
    private readonly Lock _binsLock = new();
    private (long Done, long Failed, double MaxUs)[] _bins = [];

    internal OpenLoad(Group group, OpenShape shape)
    {
        _group = group;
        _loop = new OpenLoop(shape);
        _places = new OpenPlaces(
            OpenShape.PlacesMax,
            caller => new OpenPlace(
                new ReceiptLedger(shape.Run, (uint)caller, shape.Payload, shape.Quorum), Account));
    }

    /// <summary>Runs on a thread of its own, and calls <paramref name="measuring"/> after the warm-up.</summary>
    internal async Task<OpenRun> RunAsync(ReplicaCommand command, Action measuring)
    {
        _bins = new (long, long, double)[
            command.WithBins ? (int)Math.Ceiling(command.Seconds * 1000 / OpenShape.BinMs) : 0];
        OpenRun run = await Task.Factory.StartNew(
            () => _loop.Run(this, command.WarmSeconds, command.Seconds, measuring, CancellationToken.None),
            CancellationToken.None,
            TaskCreationOptions.LongRunning,
            TaskScheduler.Default);
        ReceiptLedger[] ledgers = [.. _places.All.ToArray().Select(static place => place.Ledger)];
        return run with
        {
            Refused = ledgers.Sum(static ledger => ledger.Refused),
            Unknown = ledgers.Sum(static ledger => ledger.Unknown),
            Violation = Array.Find(ledgers, static ledger => ledger.Violation is not null)?.Violation,
            Bins = [.. _bins.Select(static bin => new OpenBin(bin.Done, bin.Failed, bin.MaxUs))],
        };
    }

    public void Begin(long intended) => _places.Take().Begin(_group, intended);

    public void Flush()
    {
        // Begin has already submitted the proposal.
    }

    public void Finish()
    {
        if (!_places.WaitForAll(EndTimeout))
        {
            throw new IOException($"proposals stayed undecided for {EndTimeout.TotalSeconds} s");
        }
    }

    /// <summary>Runs on the thread that delivers the receipt.</summary>
    private void Account(OpenPlace place, Receipt receipt)
    {
        bool isDone = receipt.Outcome == Outcome.Committed;
        _loop.Account(place.Intended, isDone);
        place.Ledger.Account(receipt, place.Reply);
        if (_bins.Length > 0)
        {
            AddToTimeline(place.Intended, isDone);
        }

        _places.Give(place);
    }

    private void AddToTimeline(long intended, bool isDone)
    {
        long ticks = Stopwatch.GetTimestamp() - _loop.MeasuredFrom;
        long bin = ticks * 1000 / Stopwatch.Frequency / OpenShape.BinMs;
        if (ticks >= 0 && bin < _bins.Length)
        {
            double us = Stopwatch.GetElapsedTime(intended).TotalMicroseconds;
            lock (_binsLock)
            {
                (long done, long failed, double maxUs) = _bins[bin];
                _bins[bin] = isDone ? (done + 1, failed, double.Max(maxUs, us)) : (done, failed + 1, maxUs);
            }
        }
    }
}
