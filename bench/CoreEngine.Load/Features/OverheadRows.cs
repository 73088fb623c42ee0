using System;
using System.Buffers;
using System.Buffers.Binary;
using System.Diagnostics;
using System.IO;
using System.IO.Pipelines;
using System.Linq;
using System.Threading;
using System.Threading.Tasks;
using CoreEngine.Load.Cluster;
using CoreEngine.Typed;

namespace CoreEngine.Load.Features;

/// <summary>Compares optional layers with the plain span API, on three replicas in this process.</summary>
/// <remarks>Variants take turns in short rounds, and the result is the median of the rounds' ratios, which cancels the
/// machine's drift. The first three add a 16-byte command to a sum and reply with 8 bytes. The
/// last two are <see cref="JsonOrders"/>.</remarks>
internal static class OverheadRows
{
    private const int WarmUpRounds = 10;
    private const double RoundSeconds = 0.2;

    internal static async Task RunAsync(FeatureRun run, CancellationToken cancellationToken)
    {
        await using var spans = new LocalCluster();
        await using var typed = new LocalCluster();
        await spans.OpenAsync(static () => new SpanSum());
        await typed.OpenAsync(static () => new TypedSum());
        await using var plainJson = new LocalCluster { FeatureLevel = Model.FeatureLevels.Newest };
        await using var typedJson = new LocalCluster();
        await plainJson.OpenAsync(JsonOrders.Unchecked);
        await typedJson.OpenAsync(static () => new JsonOrders());
        (long metrics, long traced) = (0, 0);
        Variant[] variants =
        [
            new("span API", stop => CallAsync(spans.Leader, stop)),
            new("typed, binary", stop => CallAsync(typed.Leader.As<TypedSum>(), stop)),
            new(
                "metrics, 1% tracing",
                stop => CallAsync(spans.Leader, stop),
                () => new OpenTelemetryScope(count => metrics += count, count => traced += count)),
            new("typed JSON, no checks", stop => JsonOrders.CallAsync(plainJson.Leader, stop), Baseline: 3),
            new("typed JSON, all checks", stop => JsonOrders.CallAsync(typedJson.Leader, stop), Baseline: 3),
        ];
        int rounds = int.Max(1, (int)(run.Seconds / RoundSeconds));
        double[][] rates = [.. variants.Select(_ => new double[rounds])];
        for (int round = 0; round < WarmUpRounds + rounds; round++)
        {
            for (int turn = 0; turn < variants.Length; turn++)
            {
                cancellationToken.ThrowIfCancellationRequested();
                int next = (round + turn) % variants.Length;
                rates[next][int.Max(0, round - WarmUpRounds)] = await MeasureAsync(variants[next], (int)run.Size);
            }
        }

        foreach ((Variant variant, double[] own) in variants.Zip(rates))
        {
            double[] ratios =
                [.. own.Zip(rates[variant.Baseline], static (rate, baseline) => rate / baseline).Order()];
            run.Print($"  {variant.Name,-24} {own.Order().ElementAt(rounds / 2),12:N0}/s  "
                + $"ratio {ratios[rounds / 2]:F3} (quartiles {ratios[rounds / 4]:F3} to {ratios[3 * rounds / 4]:F3})");
        }

        run.Print($"  OpenTelemetry exported {metrics:N0} metrics and {traced:N0} spans");
    }

    private static async Task<double> MeasureAsync(Variant variant, int callers)
    {
        using IDisposable? scope = variant.Enter?.Invoke();
        using var stop = new CancellationTokenSource(TimeSpan.FromSeconds(RoundSeconds));
        long start = Stopwatch.GetTimestamp();
        long[] counts = await Task.WhenAll(Enumerable.Range(0, callers).Select(_ => variant.Call(stop.Token)));
        return counts.Sum() / Stopwatch.GetElapsedTime(start).TotalSeconds;
    }

    internal static async Task<long> CallAsync(Group group, CancellationToken stop)
    {
        byte[] command = new byte[16];
        byte[] reply = new byte[8];
        long count = 0;
        for (long last = 0; !stop.IsCancellationRequested; count++)
        {
            BinaryPrimitives.WriteInt128LittleEndian(command, count + 1);
            Receipt receipt = await group.ProposeAsync(command, reply, CancellationToken.None);
            long sum = BinaryPrimitives.ReadInt64LittleEndian(reply);
            last = sum > last ? sum : throw new IOException(receipt.ToString());
        }

        return count;
    }

    private static async Task<long> CallAsync(IGroup<TypedSum> group, CancellationToken stop)
    {
        long count = 0;
        for (long last = 0; !stop.IsCancellationRequested; count++)
        {
            CommandResult<long> result = await group.ProposeAsync((Int128)count + 1, CancellationToken.None);
            long sum = result.Status == CommandStatus.Applied ? result.Reply : 0;
            last = sum > last ? sum : throw new IOException(result.ToString());
        }

        return count;
    }

    /// <param name="Call">One caller's loop, which returns how many commands it committed.</param>
    /// <param name="Enter">Sets up whatever must be active only during this variant's rounds.</param>
    /// <param name="Baseline">The position of the variant that its ratio refers to.</param>
    private sealed record Variant(
        string Name, Func<CancellationToken, Task<long>> Call, Func<IDisposable>? Enter = null, int Baseline = 0);

    internal sealed class SpanSum : IStateMachine
    {
        private readonly StateSnapshots<long> _snapshots = new(new Binary(), 0);

        public bool InlineSafe => true;

        public ulong StateDigest { get; private set; }

        public void Apply(in CommittedBatch batch, ref ReplyWriter replies)
        {
            Span<byte> reply = stackalloc byte[8];
            foreach (CommittedEntry entry in batch)
            {
                StateDigest += (ulong)BinaryPrimitives.ReadInt128LittleEndian(entry.Command);
                BinaryPrimitives.WriteUInt64LittleEndian(reply, StateDigest);
                replies.Reply(entry, reply);
            }
        }

        /// <summary>Both clusters must trim their logs, or only one would reuse its segments.</summary>
        public ISnapshot Capture() => _snapshots.Capture((long)StateDigest, 0);

        public async ValueTask RestoreAsync(PipeReader reader, CancellationToken cancellationToken) =>
            StateDigest = (ulong)(await _snapshots.ReadAsync(reader, [], cancellationToken)).State;
    }

    private sealed class TypedSum() : StateMachine<long, Int128, long>(0, new Binary(), new Binary(), new Binary())
    {
        public override bool InlineSafe => true;

        protected override ulong StateHash => (ulong)State;

        protected override long Apply(Int128 command, CommandContext context) => State += (long)command;
    }

    private sealed class Binary : ISerializer<long>, ISerializer<Int128>
    {
        public void Serialize(long value, IBufferWriter<byte> writer)
        {
            BinaryPrimitives.WriteInt64LittleEndian(writer.GetSpan(8), value);
            writer.Advance(8);
        }

        public void Serialize(Int128 value, IBufferWriter<byte> writer)
        {
            BinaryPrimitives.WriteInt128LittleEndian(writer.GetSpan(16), value);
            writer.Advance(16);
        }

        public long Deserialize(ReadOnlySpan<byte> bytes) => BinaryPrimitives.ReadInt64LittleEndian(bytes);

        Int128 ISerializer<Int128>.Deserialize(ReadOnlySpan<byte> bytes) =>
            BinaryPrimitives.ReadInt128LittleEndian(bytes);
    }
}
