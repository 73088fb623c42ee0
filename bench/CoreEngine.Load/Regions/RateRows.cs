using System;
using System.Collections.Generic;
using System.Diagnostics;
using System.IO;
using System.Linq;
using System.Net;
using System.Net.Sockets;
using System.Threading.Tasks;

namespace CoreEngine.Load.Regions;

/// <summary>Writes, a catch-up and a snapshot on one kind of link, beside one bare TCP connection.</summary>
/// <param name="site">The run.</param>
/// <param name="options">The links.</param>
/// <param name="megabytes">The size of a transfer: several seconds of the link.</param>
/// <param name="callers">The number of writers.</param>
/// <param name="valueBytes">The size of their values. Together they must exceed what the path holds.</param>
internal sealed class RateRows(Site site, LabOptions options, int megabytes, int callers, int valueBytes)
{
    private const string Tcp = "bare TCP";

    /// <summary>The rate is taken between these shares of the bytes: after the ramp, and before the tail.</summary>
    private const double RampShare = 0.3, TailShare = 0.9;

    /// <summary>SOL_SOCKET and SO_RCVBUFFORCE.</summary>
    private const int SocketLevel = 1, ForcedReceiveBuffer = 33;

    private static readonly TimeSpan SampleInterval = TimeSpan.FromMilliseconds(10);

    private readonly int _values = megabytes * 1_000_000 / Trio.LargeBytes / (site.IsQuick ? 2 : 1);

    private long TransferBytes => (long)_values * Trio.LargeBytes;

    internal async Task<Result[]> RunAsync()
    {
        using var trio = new Trio(site, options, isEtcd: false);
        Figure bare = await Figure.OfAsync(() => MeterAsync(() => trio.Lab.CarriedFrom(0), () => SendAsync(trio.Lab)));
        Task started = trio.StartAsync();
        return
        [
            .. await RowsAsync("writes", WriteAsync),
            .. await RowsAsync("catch-up", CatchUpAsync),
            .. await RowsAsync("snapshot", SnapshotAsync),
        ];

        async Task<Result[]> RowsAsync(string name, Func<Trio, Task<Figure>> measure)
        {
            Figure ours = await Figure.OfAsync(async () =>
            {
                await started;
                return await measure(trio);
            });
            double share = ours.Value / bare.Value;
            return
            [
                new($"Useful rate, {options.Link}: {name}", "0.00 MB/s", ours, Tcp, bare,
                    $"at least 0.7 x TCP (is {share:F2})", share >= 0.7),
                new($"Bytes sent / lacked, {options.Link}: {name}", "0.00", ours.Other, Tcp, bare.Other,
                    "at most 1.2", ours.Second <= 1.2),
            ];
        }
    }

    /// <summary>Samples the bytes on the wire during a transfer.</summary>
    /// <param name="carried">Reads the counter.</param>
    /// <param name="transfer">Returns the useful bytes, once they have arrived.</param>
    /// <returns>The useful MB/s, and the bytes on the wire for each useful byte.</returns>
    private static async Task<Figure> MeterAsync(Func<long> carried, Func<Task<long>> transfer)
    {
        var samples = new List<(double Seconds, long Bytes)>();
        var clock = Stopwatch.StartNew();
        long before = carried();
        Task<long> running = Task.Run(transfer);
        for (bool isLast = false; !isLast;)
        {
            await Task.Delay(SampleInterval);
            isLast = running.IsCompleted;
            samples.Add((clock.Elapsed.TotalSeconds, carried() - before));
        }

        double copies = (double)samples[^1].Bytes / await running;
        (double Seconds, long Bytes) from = samples.Find(one => one.Bytes >= RampShare * samples[^1].Bytes);
        (double Seconds, long Bytes) to = samples.Find(one => one.Bytes >= TailShare * samples[^1].Bytes);
        return new Figure((to.Bytes - from.Bytes) / (to.Seconds - from.Seconds) / copies / 1e6, Second: copies);
    }

    private static Task TakeSnapshotsAsync(Trio trio, int absent) => Task.WhenAll(trio.Lab.Except(absent)
        .Select(host => Trio.UntilAsync(() => ((EngineServers)trio.Servers).SnapshotAsync(host))));

    private static Task<long[]> TrimmedAsync(Trio trio, int absent) =>
        Task.WhenAll(trio.Lab.Except(absent).Select(((EngineServers)trio.Servers).TrimmedAsync));

    private async Task<long> SendAsync(Lab lab)
    {
        using Socket listener = lab.OpenSocket(1);
        using Socket sender = lab.OpenSocket(0);

        // With large packets the kernel's tuning can leave the window at 256 KiB, which would flatter the engine.
        listener.SetRawSocketOption(SocketLevel, ForcedReceiveBuffer, BitConverter.GetBytes(16 << 20));
        listener.Bind(new IPEndPoint(Lab.AddressOf(1), 0));
        listener.Listen();
        await sender.ConnectAsync(listener.LocalEndPoint!);
        using Socket receiver = await listener.AcceptAsync();
        await using var output = new NetworkStream(sender);
        await using var input = new NetworkStream(receiver);
        Task receiving = input.CopyToAsync(Stream.Null, Trio.LargeBytes);
        byte[] value = Trio.Value(Trio.LargeBytes);
        for (int sent = 0; sent < _values; sent++)
        {
            await output.WriteAsync(value);
        }

        sender.Shutdown(SocketShutdown.Send);
        await receiving;
        return TransferBytes;
    }

    private async Task<Figure> WriteAsync(Trio trio)
    {
        int leader = await trio.LeaderAsync();
        long term = await trio.TermAsync();
        Tally tally = default;
        Figure figure = await MeterAsync(() => trio.Lab.CarriedFrom(leader) / 2, async () =>
        {
            tally = await trio.LoadAsync(
                Enumerable.Repeat(leader, callers),
                TimeSpan.FromSeconds(site.IsQuick ? 3 : 8),
                pause: TimeSpan.Zero,
                client => client.PutAsync("key0", Trio.Value(valueBytes)));
            await trio.SettleAsync();
            return tally.Done * valueBytes;
        });
        long elections = await trio.TermAsync() - term;
        return figure with { Note = $"{callers} callers of {valueBytes / 1024} KiB, {elections} elections, {tally}" };
    }

    private async Task<Figure> CatchUpAsync(Trio trio)
    {
        (int late, long index) = await LoseFollowerAsync(trio);

        // Otherwise the earlier writes count towards the next snapshot, which would trim what the follower lacks.
        await TakeSnapshotsAsync(trio, late);
        await trio.FillAsync(_values, _values);
        Figure figure = await RejoinAsync(trio, late);
        return (await TrimmedAsync(trio, late)).Max() <= index ? figure : throw new IOException("the log was trimmed");
    }

    private async Task<Figure> SnapshotAsync(Trio trio)
    {
        // More than the log that a replica keeps for absent members.
        int writes = int.Max(_values, (int)(new SnapshotOptions().KeptLogBytes * 5 / 4 / Trio.LargeBytes));
        (int late, long index) = await LoseFollowerAsync(trio);
        await Trio.UntilAsync(async () =>
        {
            await trio.FillAsync(writes, _values);
            await trio.SettleAsync();
            await TakeSnapshotsAsync(trio, late);
            return (await TrimmedAsync(trio, late)).Min() > index ? null : "the log is not trimmed";
        });
        return await RejoinAsync(trio, late);
    }

    /// <summary>Kills a follower, and lifts the limits between the other two so that they fill quickly.</summary>
    /// <returns>The follower, and the last index that it has.</returns>
    private async Task<(int Host, long Index)> LoseFollowerAsync(Trio trio)
    {
        await trio.SettleAsync();
        int host = trio.Lab.Except(await trio.LeaderAsync())[0];
        long index = (await trio.Servers.StatusAsync(host)).Applied;
        await trio.StopAsync(host, isOrderly: false);
        trio.Lab.Shape(options.Link);
        trio.Lab.Shape(trio.Lab.Except(host)[0], trio.Lab.Except(host)[1], new Link(0));
        return (host, index);
    }

    private async Task<Figure> RejoinAsync(Trio trio, int late)
    {
        var clock = Stopwatch.StartNew();
        Figure figure = await MeterAsync(() => trio.Lab.CarriedTo(late), async () =>
        {
            await trio.StartAsync(late);
            await trio.SettleAsync();
            return TransferBytes;
        });
        return figure with { Note = $"{TransferBytes / 1e6} MB, {clock.Elapsed.TotalSeconds:F1} s with the restart" };
    }
}
