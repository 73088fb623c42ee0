using System;
using System.Buffers.Binary;
using System.Collections.Generic;
using System.IO;
using System.Linq;
using System.Threading;
using System.Threading.Tasks;
using CoreEngine.Recipes.Outbox;
using static CoreEngine.ReleasedData.Tests.Samples.SampleCluster;
using static CoreEngine.ReleasedData.Tests.Samples.SampleDirectory;

namespace CoreEngine.ReleasedData.Tests.Samples;

/// <summary>Replicated classes in memory, in SQLite and with an outbox. Each has a snapshot in the middle of its log,
/// random values on both sides of it, and alarms: one has run, one falls due before the check, and one after it.
/// </summary>
internal sealed class ClassSample : ISample
{
    /// <summary>The sample is backed up after 30 minutes, and checked after 60.</summary>
    private static readonly int[] DueMinutes = [0, 45, 1440];

    public Task OpenAsync(IReadOnlyList<Replica> replicas) => OpenAsync(replicas[0]);

    public void OnLog(string line)
    {
        if (line.Contains("replayed state is not checked", StringComparison.Ordinal))
        {
            Console.WriteLine(line);
        }
    }

    public async Task WriteAsync(IReadOnlyList<Replica> replicas)
    {
        Replica replica = replicas[0];
        (IGroup<Raffle> raffle, IGroup<Ledger> ledger, IGroup<Mailer> mailer) = await OpenAsync(replica);
        for (int half = 0; half < 2; half++)
        {
            Expect(CommandStatus.Applied, (await raffle.SellAsync($"ann {half}", Key(half))).Status);
            Expect(CommandStatus.Applied, (await ledger.BookAsync($"ann {half}", Key(half))).Status);
            Expect(CommandStatus.Applied, (await mailer.InviteAsync($"ann {half}", Key(half))).Status);
            Expect(CommandStatus.Rejected, (await raffle.SellAsync($"ann {half}")).Status);
            Expect(CommandStatus.Rejected, (await ledger.BookAsync($"ann {half}")).Status);
            Expect(CommandStatus.Rejected, (await mailer.InviteAsync(string.Empty)).Status);
            foreach (int minutes in DueMinutes)
            {
                Expect(CommandStatus.Applied, (await raffle.RemindAsync($"{half}/{minutes}", minutes)).Status);
                Expect(CommandStatus.Applied, (await ledger.RemindAsync($"{half}/{minutes}", minutes)).Status);
                Expect(CommandStatus.Applied, (await mailer.RemindAsync($"{half}/{minutes}", minutes)).Status);
            }

            await UntilPendingAsync(raffle, ledger, mailer, 2 * (half + 1));
            if (half == 0)
            {
                _ = await DeliverAsync(replica.Engine, mailer.Group);
                Expect(CommandStatus.Applied, (await mailer.InviteAsync("pending in the snapshot")).Status);
                await Task.WhenAll(replica.Engine.Groups.Select(SnapshotAsync));
            }
        }

        // The recorded hash must cover the log's tail.
        ulong applied = raffle.Group.Status.Frontiers.Applied;
        Expect(CommandStatus.Applied, (await raffle.SellAsync("last")).Status);
        await UntilAsync(() => Task.FromResult(HashedIndexOf(replica) > applied + 1));
    }

    public async Task CheckAsync(IReadOnlyList<Replica> replicas, int restarts)
    {
        Replica replica = replicas[0];
        ulong hashed = HashedIndexOf(replica);
        (IGroup<Raffle> raffle, IGroup<Ledger> ledger, IGroup<Mailer> mailer) = await OpenAsync(replica);
        await UntilPendingAsync(raffle, ledger, mailer, 2);
        Array.ForEach((await raffle.DescribeAsync()).Value!, Console.WriteLine);
        Array.ForEach((await ledger.DescribeAsync()).Value!, Console.WriteLine);
        for (int half = 0; half < 2; half++)
        {
            Console.WriteLine($"retry: {(await raffle.SellAsync($"ann {half}", Key(half))).Reply}");
            Console.WriteLine($"retry: {(await ledger.BookAsync($"ann {half}", Key(half))).Reply}");
            Console.WriteLine($"retry: {(await mailer.InviteAsync($"ann {half}", Key(half))).Reply}");
        }

        (await DeliverAsync(replica.Engine, mailer.Group))
            .ForEach(static effect => Console.WriteLine($"delivered {effect}"));
        Console.WriteLine($"counts: {(await raffle.CountAsync()).Reply} {(await ledger.CountAsync()).Reply} "
            + $"{(await mailer.CountAsync()).Reply}");
        if (restarts == 0)
        {
            // A replay that differs from the release's hash would keep that record.
            await UntilAsync(() => Task.FromResult(HashedIndexOf(replica) > hashed));
        }
        else if (restarts == 1)
        {
            await Task.WhenAll(replica.Engine.Groups.Select(SnapshotAsync));
        }
    }

    private static async Task<(IGroup<Raffle>, IGroup<Ledger>, IGroup<Mailer>)> OpenAsync(Replica replica)
    {
        IGroup<Raffle> raffle = await replica.OpenAsync("raffle", new Raffle(), new() { Group = 1 });
        IGroup<Ledger> ledger =
            await replica.OpenAsync("ledger", new Ledger(replica.DatabaseOf("ledger")), new() { Group = 2 });
        IGroup<Mailer> mailer = await replica.OpenAsync("mailer", new Mailer(), new() { Group = 3 });
        await Task.WhenAll(ReadyAsync(raffle.Group), ReadyAsync(ledger.Group), ReadyAsync(mailer.Group));
        return (raffle, ledger, mailer);
    }

    private static Task UntilPendingAsync(
        IGroup<Raffle> raffle, IGroup<Ledger> ledger, IGroup<Mailer> mailer, int alarms) => UntilAsync(async () =>
        (await raffle.PendingAsync()).Value == alarms && (await ledger.PendingAsync()).Value == alarms
        && (await mailer.PendingAsync()).Value == alarms);

    internal static async Task<List<string>> DeliverAsync(Engine engine, Group mailer)
    {
        var sink = new Sink();
        await using (var dispatcher = new OutboxDispatcher(engine, mailer, sink))
        {
            await UntilAsync(async () => (await dispatcher.GetStatusAsync()).Value is { PendingEffects: 0 });
        }

        return [.. sink.Delivered.Distinct()];
    }

    /// <summary>The index at which the raffle's state was last recorded, or 0.</summary>
    private static ulong HashedIndexOf(Replica replica)
    {
        string path = replica.PathOf("replica-1/state-1.hash");
        using FileStream? file = File.Exists(path) ? OpenShared(path) : null;
        Span<byte> index = stackalloc byte[sizeof(ulong)];
        return file?.Read(index) == index.Length ? BinaryPrimitives.ReadUInt64LittleEndian(index) : 0;
    }

    private static FileStream OpenShared(string path) => new(path, FileMode.Open, FileAccess.Read, FileShare.ReadWrite);

    private static IdempotencyKey Key(int half) => new(1, (ulong)half, TimeSpan.FromDays(7));

    private sealed class Sink : IEffectSink
    {
        public int MaxConcurrency => 1;

        internal List<string> Delivered { get; } = [];

        public ValueTask<DeliveryResult> DeliverAsync(EffectBatch batch, CancellationToken cancellationToken)
        {
            Delivered.AddRange(batch.Select(static effect => effect.Text));
            return new(DeliveryResult.Applied);
        }
    }
}
