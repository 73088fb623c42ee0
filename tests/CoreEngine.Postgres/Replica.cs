using System;
using System.Collections.Generic;
using System.Data.Common;
using System.Globalization;
using System.IO;
using System.Linq;
using System.Net;
using System.Threading;
using System.Threading.Tasks;
using CoreEngine.Model;
using CoreEngine.Recipes.Outbox;
using Npgsql;

namespace CoreEngine.Postgres;

/// <summary>Emits the next numbers below the command's, so proposing a command twice is harmless.</summary>
[Replicated(Deterministic = true)]
internal sealed partial class Numbers : ReplicatedOutbox
{
    internal const int Keys = 97;

    private int _next;

    [Query]
    public int Emitted() => _next;

    [Command]
    public int EmitBelow(int target)
    {
        for (int end = int.Min(target, _next + 50); _next < end; _next++)
        {
            // Keys change over time, so the sink's table would grow with the run if nothing were deleted.
            Emit($"{_next / 2000}/{_next % Keys}", $"{_next}");
        }

        return _next;
    }
}

/// <summary>One replica process, with default options. It takes orders on its input and reports on its output.
/// </summary>
internal sealed class Replica(Engine engine, IGroup<Numbers> numbers, SqlEffectSink sink) : IEffectSink
{
    private int _target;

    /// <summary>While this is set, the next batch waits for it, as if the process had been paused just then.</summary>
    private volatile TaskCompletionSource? _gate;
    private int _isGateTaken;

    public int MaxBatchSize => sink.MaxBatchSize;

    public int MaxConcurrency => 1;

    /// <param name="args">The replica's ID, its directory, and the ports of all replicas.</param>
    internal static async Task RunAsync(string[] args)
    {
        uint id = (uint)Number(args[0]);
        Peer[] all = [.. args[2..].Select((port, i) => new Peer((uint)i + 1, new(IPAddress.Loopback, Number(port))))];
        if (!Directory.Exists(args[1]))
        {
            Engine.Format(args[1], new ClusterId(1, 1), id, segmentBytes: 8 * 1024 * 1024);
        }

        await using Engine engine = await Engine.OpenAsync(new EngineOptions
        {
            Replica = id,
            Directory = args[1],
            SegmentBytes = 8 * 1024 * 1024,
            Listen = all[id - 1].Address,
            Peers = [.. all.Where(peer => peer.Replica != id)],
        });
        Group group = await engine.OpenGroupAsync("numbers", new Numbers(), GroupOptions.Raft());
        await using var database = NpgsqlDataSource.Create(await Console.In.ReadLineAsync() ?? "");
        var sink = new SqlEffectSink(engine.Cluster, group.Number, database.CreateConnection, InsertAsync);
        await new Replica(engine, group.As<Numbers>(), sink).ServeAsync();
    }

    public async ValueTask<DeliveryResult> DeliverAsync(EffectBatch batch, CancellationToken cancellationToken)
    {
        if (batch.Count == 0)
        {
            return await sink.DeliverAsync(batch, cancellationToken);
        }

        ulong fence = batch[0].Certificate.FencingToken;
        DeliveryResult result;
        if (_gate is { } gate && Interlocked.Exchange(ref _isGateTaken, 1) == 0)
        {
            Console.WriteLine($"held {fence}");
            await gate.Task;

            // A pooled connection may date from before a database kill.
            while ((result = await sink.DeliverAsync(batch, CancellationToken.None)).Status
                is DeliveryStatus.Unavailable or DeliveryStatus.Failed)
            {
                await Task.Delay(100, CancellationToken.None);
            }

            Console.WriteLine($"released {(int)result.Status}");
            return result;
        }

        result = await sink.DeliverAsync(batch, cancellationToken);
        Console.WriteLine($"{result.Status} {fence}");
        return result;
    }

    private static int Number(string text) => int.Parse(text, CultureInfo.InvariantCulture);

    private static async Task InsertAsync(CertifiedEffect effect, DbTransaction transaction, CancellationToken token)
    {
        await using var insert = new NpgsqlCommand(
            "INSERT INTO effects (id, key, number, fence) VALUES ($1, $2, $3, $4)",
            (NpgsqlConnection)transaction.Connection!);
        List<object> values =
            [effect.Certificate.Id, effect.Key, Number(effect.Text), (long)effect.Certificate.FencingToken];
        values.ForEach(value => insert.Parameters.Add(new() { Value = value }));
        _ = await insert.ExecuteNonQueryAsync(token);
    }

    private async Task ServeAsync()
    {
        await using var outbox = new OutboxDispatcher(engine, numbers.Group, this);
        _ = Task.Run(ProduceAsync);
        Console.WriteLine("ready 0");
        while (await Console.In.ReadLineAsync() is { } line)
        {
            switch (line.Split(' '))
            {
                case ["target", string target]:
                    Volatile.Write(ref _target, Number(target));
                    break;
                case ["hold"]:
                    Volatile.Write(ref _isGateTaken, 0);
                    _gate = new(TaskCreationOptions.RunContinuationsAsynchronously);
                    break;
                case ["release"]:
                    _ = Interlocked.Exchange(ref _gate, null)?.TrySetResult();
                    break;
                case ["transfer"]:
                    _ = numbers.Group.TransferLeadershipAsync(null, TimeSpan.FromSeconds(5)).AsTask();
                    break;
                case ["status"]:
                    await ReportIfDrainedAsync(outbox);
                    break;
                default:
                    throw new InvalidDataException($"Unknown order: {line}");
            }
        }
    }

    private async Task ReportIfDrainedAsync(OutboxDispatcher outbox)
    {
        if (await numbers.EmittedAsync() is { IsGranted: true } read && read.Value == _target
            && await outbox.GetStatusAsync() is { IsGranted: true, Value: { PendingEffects: 0 } status })
        {
            Console.WriteLine($"drained {status.SinkRestores}");
        }
    }

    private async Task ProduceAsync()
    {
        while (true)
        {
            Leadership leadership = await numbers.Group.WaitForLeadershipAsync();
            Console.WriteLine($"leader {leadership.FencingToken}");
            for (int emitted = 0; !leadership.Lost.IsCancellationRequested;)
            {
                int target = Volatile.Read(ref _target);
                if (emitted < target
                    && await numbers.EmitBelowAsync(target) is { Status: CommandStatus.Applied } result)
                {
                    emitted = result.Reply;
                }
                else
                {
                    await Task.Delay(10);
                }
            }
        }
    }
}
