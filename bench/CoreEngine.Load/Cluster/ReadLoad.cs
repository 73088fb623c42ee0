using System;
using System.Diagnostics;
using System.Linq;
using System.Threading;
using System.Threading.Tasks;
using CoreEngine.Cli.Bench;
using CoreEngine.Cli.Workload;
using CoreEngine.Model;

namespace CoreEngine.Load.Cluster;

/// <summary>
/// A closed loop of reads: each takes one value of 16 bytes from the machine, at the point that its level allows.
/// </summary>
/// <remarks>
/// Every answer is checked: granted, with a valid certificate of its group, and at or above the place that the level
/// promises: for Linearizable, Lease and AtLeast that of a write committed before the read began.
/// </remarks>
internal sealed class ReadLoad(Group group, ReadLevel level, int outstanding)
{
    private const int SampleEvery = 32;

    private static readonly TimeSpan StaleBound = TimeSpan.FromMilliseconds(500);

    private readonly long[] _done = new long[outstanding];
    private readonly long[] _refused = new long[outstanding];
    private readonly Milestone _milestone = new();
    private Task[] _callers = [];
    private SessionToken _token;
    private Latencies? _latencies;
    private string? _violation;
    private Refusal _refusal;
    private bool _stopping;

    /// <summary>The first broken promise that a caller has noticed; null when all held.</summary>
    internal string? Violation => _violation;

    /// <summary>Runs the loop.</summary>
    internal async Task<ReplicaRun> RunAsync(double warmSeconds, double seconds)
    {
        await StartAsync();
        Warmup.Run(warmSeconds);
        var latencies = new Latencies();
        Counters before = ProcessCounters.AtStart();
        Tally first = Count();
        Volatile.Write(ref _latencies, latencies);
        Stretch.Pass(seconds, CancellationToken.None);
        Volatile.Write(ref _latencies, null);
        Tally last = Count();
        Usage usage = ProcessCounters.AtEnd().Since(before);
        await StopAsync();
        long refused = last.Refused - first.Refused;
        return ReplicaRun.Of(last.Committed - first.Committed, latencies, usage) with
        {
            Refused = refused,
            RefusalText = refused > 0 ? _refusal.ToString() : null,
            Violation = _violation,
        };
    }

    /// <summary>Begins to read, behind a write that every read must see.</summary>
    internal async Task StartAsync()
    {
        await WriteOnceAsync();
        Read read = ReadOf();
        _callers = [.. Enumerable.Range(0, outstanding).Select(caller => CallAsync(caller, read))];
    }

    /// <summary>The sums at this moment: reads that were granted, and those that were refused.</summary>
    internal Tally Count() => new(Sum(_done), Sum(_refused), 0, 0);

    /// <summary>Blocks until so many further reads were granted (to within a few per caller).</summary>
    /// <exception cref="TimeoutException">They were not.</exception>
    internal void WaitFor(long reads, TimeSpan patience)
    {
        if (!_milestone.TryAwait(reads, patience))
        {
            throw new TimeoutException($"{reads} reads did not complete within {patience}; last refusal: {_refusal}");
        }
    }

    /// <summary>No caller reads again; ends when all answers have come.</summary>
    internal async Task StopAsync()
    {
        Volatile.Write(ref _stopping, true);
        await Task.WhenAll(_callers);
    }

    private static long Sum(long[] counts)
    {
        long sum = 0;
        foreach (ref long count in counts.AsSpan())
        {
            sum += Volatile.Read(ref count);
        }

        return sum;
    }

    private Read ReadOf() => level switch
    {
        ReadLevel.Linearizable => Read.Linearizable,
        ReadLevel.Lease => Read.Lease,
        ReadLevel.Stale => Read.Stale(StaleBound),
        ReadLevel.AtLeast => Read.AtLeast(_token),
        ReadLevel.Local => Read.Local,
        _ => throw new ArgumentException($"no row reads at {level}"),
    };

    /// <summary>What the reads must see, and their token.</summary>
    private async Task WriteOnceAsync()
    {
        byte[] command = new byte[PagedState.ValueBytes];
        Receipt receipt = await group.ProposeAsync(command).ConfigureAwait(false);
        if (receipt.Outcome != Outcome.Committed)
        {
            _violation = $"the write before the reads was not committed: {receipt}";
        }

        _token = receipt.Token;
    }

    private async Task CallAsync(int caller, Read read)
    {
        await Task.Yield();
        for (ulong i = (ulong)caller; !Volatile.Read(ref _stopping); i++)
        {
            long started = i % SampleEvery == 0 ? Stopwatch.GetTimestamp() : 0;
            QueryResult<UInt128> answer = await group.QueryAsync<LedgerMachine, ulong, UInt128>(
                static (machine, key) => machine.Value(key), i, read).ConfigureAwait(false);
            if (!answer.Point.IsGranted)
            {
                _refusal = answer.Point.Refusal;
                Volatile.Write(ref _refused[caller], _refused[caller] + 1);
                await Task.Yield();
                continue;
            }

            if (started != 0)
            {
                Volatile.Read(ref _latencies)?.RecordSince(started);
            }

            Check(answer.Point);
            Volatile.Write(ref _done[caller], _done[caller] + 1);
            _milestone.Pass(i);
        }
    }

    private void Check(in ReadResult point)
    {
        bool isBound = level is ReadLevel.Linearizable or ReadLevel.Lease or ReadLevel.AtLeast;
        bool isWhole = !isBound || point.Index >= _token.Index;
        bool isFresh = level != ReadLevel.Stale || point.Age <= StaleBound;
        if (!isWhole || !isFresh || (level != ReadLevel.Stale && point.Guarantee != ReadOf().Promise))
        {
            _violation = $"a read at {level} was answered at {point.Index}, age {point.Age}, with {point.Guarantee}; "
                + $"written before: {_token.Index}";
        }
    }
}
