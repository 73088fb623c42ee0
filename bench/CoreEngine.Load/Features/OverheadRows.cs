using System;
using System.Buffers;
using System.Buffers.Binary;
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
/// machine's drift. Each adds a 16-byte command to a sum and replies with 8 bytes.</remarks>
internal static class OverheadRows
{
    private const int WarmUpRounds = 10;
    private const double RoundSeconds = 0.2;
    private const string Spans = "span API";

    internal static async Task RunAsync(FeatureRun run)
    {
        await using var spans = new LocalCluster();
        await using var typed = new LocalCluster();
        await spans.OpenAsync(static () => new SpanSum());
        await typed.OpenAsync(static () => new TypedSum());
        (long metrics, long traced) = (0, 0);
        int rounds = int.Max(1, (int)(run.Seconds / RoundSeconds));
        var runner = new Runner<Throughput>(rounds) { WarmUpRounds = WarmUpRounds };
        runner.Add(Spans, () => MeasureAsync(stop => CallAsync(spans.Leader, stop)));
        runner.Add("typed, binary", () => MeasureAsync(stop => CallAsync(typed.Leader.As<TypedSum>(), stop)));
        runner.Add("metrics, 1% tracing", async () =>
        {
            using var scope = new OpenTelemetryScope(count => metrics += count, count => traced += count);
            return await MeasureAsync(stop => CallAsync(spans.Leader, stop));
        });
        await runner.RunAsync(run.Stop);
        foreach (string name in runner.Names)
        {
            run.Print($"  {name,-24} {runner.Of(name, static one => one.Rate).Median,12:N0}/s  "
                + $"ratio {runner.Ratio(name, Spans, static one => one.Rate).WithQuartiles}");
        }

        run.Print($"  OpenTelemetry exported {metrics:N0} metrics and {traced:N0} spans");

        Task<Throughput> MeasureAsync(Func<CancellationToken, Task<long>> call) =>
            Throughput.OfAsync(() => RoundAsync((int)run.Size, RoundSeconds, call));
    }

    /// <summary>Runs each caller's loop for some time, and returns how many commands they committed.</summary>
    internal static async Task<long> RoundAsync(int callers, double seconds, Func<CancellationToken, Task<long>> call)
    {
        using var stop = new CancellationTokenSource(TimeSpan.FromSeconds(seconds));
        return (await Task.WhenAll(Enumerable.Range(0, callers).Select(_ => call(stop.Token)))).Sum();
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

    internal sealed class SpanSum : IStateMachine
    {
        private readonly StateSnapshots<long> _snapshots = new(new Binary());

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
