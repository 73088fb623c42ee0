using System;
using System.Collections.Generic;
using System.Globalization;
using System.IO;
using System.IO.Pipelines;
using System.Linq;
using System.Text;
using System.Threading;
using System.Threading.Tasks;
using CoreEngine.Model;
using static CoreEngine.ReleasedData.Tests.Samples.SampleDirectory;

namespace CoreEngine.ReleasedData.Tests.Samples;

/// <summary>The sample's Raft groups: small, batched and compressed commands, a session, keys and a lease.</summary>
internal static class SampleGroups
{
    private const int Orders = 4000;

    private static readonly SessionOptions LongSession = new() { Timeout = TimeSpan.FromDays(7) };

    internal static async Task WriteAsync(Engine engine, bool withSnapshots)
    {
        (Group orders, Group clients) = await OpenAsync(engine);
        await using Session session = await clients.OpenSessionAsync(LongSession);
        await CommitAsync(clients.ProposeAsync(Bytes($"{session.Number}")));
        for (int half = 0; half < 2; half++)
        {
            foreach (int[] batch in Enumerable.Range(half * Orders / 2, Orders / 2).Chunk(50))
            {
                await Task.WhenAll(batch.Select(number => CommitAsync(orders.ProposeAsync(Bytes(Order(number))))));
            }

            await CommitAsync(session.ProposeAsync(Bytes($"session {half}")));
            await CommitAsync(clients.ProposeAsync(Bytes($"key {half}"), Key(half)));
            if (withSnapshots && half == 0)
            {
                await SnapshotAsync(orders, clients);
            }
        }

        _ = session.Detach();
    }

    internal static async Task CheckAsync(Engine engine, int restarts)
    {
        (Group orders, Group clients) = await OpenAsync(engine);
        Expect(true, (await LinesAsync(orders)).SequenceEqual(Enumerable.Range(0, Orders + restarts).Select(Order)));
        await CommitAsync(orders.ProposeAsync(Bytes(Order(Orders + restarts))));

        ulong id = ulong.Parse((await LinesAsync(clients))[0], CultureInfo.InvariantCulture);
        await using Session session = await clients.ResumeSessionAsync(id, 3, LongSession);
        byte[] reply = new byte[sizeof(int)];
        for (int half = 0; half < 2; half++)
        {
            Expect(true, (await session.RepeatAsync((ulong)half + 1, Bytes($"session {half}"), reply)).IsRepeat);
            Expect(2 + (2 * half), BitConverter.ToInt32(reply));
            Expect(true, (await clients.ProposeAsync(Bytes($"key {half}"), Key(half), reply)).IsRepeat);
            Expect(3 + (2 * half), BitConverter.ToInt32(reply));
        }

        Expect($"{id},session 0,key 0,session 1,key 1", string.Join(',', await LinesAsync(clients)));
        _ = session.Detach();
        await SnapshotAsync(orders, clients);
    }

    private static async Task<(Group Orders, Group Clients)> OpenAsync(Engine engine)
    {
        Group orders = await engine.OpenGroupAsync("orders", new Lines(), new GroupOptions { Group = 1, Shard = 0 });
        Group clients = await engine.OpenGroupAsync(
            "clients", new Lines(), new GroupOptions { Group = 2, Shard = 1, Lease = new LeaseOptions() });
        await UntilAsync(async () => (await orders.ReadAsync(Read.Linearizable)).IsGranted);
        await UntilAsync(async () => (await clients.ReadAsync(Read.Linearizable)).IsGranted);
        return (orders, clients);
    }

    private static string Order(int number) =>
        $"order {number}".PadRight((number % 50) switch { 0 => 9000, < 20 => 2500, _ => 16 }, '.');

    private static IdempotencyKey Key(int half) => new(1, (ulong)half, TimeSpan.FromDays(7 - half));

    private static byte[] Bytes(string text) => Encoding.UTF8.GetBytes(text);

    private static async Task CommitAsync(ValueTask<Receipt> proposal) =>
        Expect(Outcome.Committed, (await proposal).Outcome);

    private static async Task SnapshotAsync(params Group[] groups)
    {
        foreach (Group group in groups)
        {
            Expect(true, (await group.SnapshotAsync()).IsTaken);
        }
    }

    private static async Task<string[]> LinesAsync(Group group) =>
        (await group.QueryAsync(static (Lines lines, int _) => lines.All.ToArray(), 0, Read.Linearizable)).Value!;

    /// <summary>Keeps every command as a line, and replies with the number of lines.</summary>
    private sealed class Lines : IStateMachine
    {
        public bool InlineSafe => true;

        public ulong StateDigest => (ulong)All.Count;

        internal List<string> All { get; private set; } = [];

        public void Apply(in CommittedBatch batch, ref ReplyWriter replies)
        {
            foreach (CommittedEntry entry in batch)
            {
                All.Add(Encoding.UTF8.GetString(entry.Command));
                replies.Reply(entry, BitConverter.GetBytes(All.Count));
            }
        }

        public ISnapshot Capture() => new Copy(Bytes(string.Join('\n', All)));

        public async ValueTask RestoreAsync(PipeReader reader, CancellationToken cancellationToken)
        {
            using var text = new StreamReader(reader.AsStream(leaveOpen: true));
            All = [.. (await text.ReadToEndAsync(cancellationToken)).Split('\n')];
        }
    }

    private sealed class Copy(byte[] bytes) : ISnapshot
    {
        public async ValueTask WriteAsync(PipeWriter writer, CancellationToken cancellationToken) =>
            await writer.WriteAsync(bytes, cancellationToken);
    }
}
