using System;
using System.Diagnostics;
using System.IO;
using System.Linq;
using System.Net;
using System.Runtime.CompilerServices;
using System.Threading.Tasks;
using CoreEngine.Model;

namespace CoreEngine.ReleasedData.Tests.Samples;

/// <summary>Writes a data directory with every kind of stored data, and checks that one still holds all of it.
/// Uses only the API of the first release, so that it runs against any release.</summary>
internal static class SampleDirectory
{
    private const int SegmentBytes = 1 << 20;

    /// <summary>Writes the sample. With snapshots, the process ends without closing the engine, as in a crash.
    /// Without them, the old log segments are compressed.</summary>
    internal static async Task WriteAsync(string directory, bool withSnapshots)
    {
        Engine.Format(directory, new ClusterId(7, 7), 1, SegmentBytes, shards: 2);
        await using Engine engine = await OpenAsync(directory);
        await SampleDocument.WriteAsync(engine, withSnapshots);
        await SampleGroups.WriteAsync(engine, withSnapshots);
        if (withSnapshots)
        {
            Environment.Exit(0);
        }

        await UntilAsync(() => Task.FromResult(
            Directory.EnumerateFiles(directory, "seg-*", SearchOption.AllDirectories).Count(IsCompressed) >= 2));
    }

    /// <summary>Checks the sample, writes to it, and checks it again after a restart.</summary>
    internal static async Task CheckAsync(string directory)
    {
        for (int restarts = 0; restarts < 2; restarts++)
        {
            await using Engine engine = await OpenAsync(directory);
            await SampleDocument.CheckAsync(engine, restarts);
            await SampleGroups.CheckAsync(engine, restarts);
        }

        Console.WriteLine("intact");
    }

    internal static void Expect<T>(T expected, T actual, [CallerArgumentExpression(nameof(actual))] string what = "")
    {
        if (!Equals(expected, actual))
        {
            throw new InvalidDataException($"{what} is {actual}, but {expected} was expected.");
        }
    }

    internal static async Task UntilAsync(
        Func<Task<bool>> condition, [CallerArgumentExpression(nameof(condition))] string what = "")
    {
        long start = Stopwatch.GetTimestamp();
        while (!await condition())
        {
            Expect(true, Stopwatch.GetElapsedTime(start) < TimeSpan.FromMinutes(1), what);
            await Task.Delay(TimeSpan.FromMilliseconds(20));
        }
    }

    private static bool IsCompressed(string segment) =>
        File.ReadAllBytes(segment).AsSpan().IndexOf("CLZ4BLK1"u8) >= 0;

    private static ValueTask<Engine> OpenAsync(string directory) => Engine.OpenAsync(new EngineOptions
    {
        Replica = 1,
        Directory = directory,
        Listen = new IPEndPoint(IPAddress.Loopback, 0),
        SegmentBytes = SegmentBytes,
        Shards = 2,
        UncompressedLogBytes = 0,
        Log = Console.Error.WriteLine,
    });
}
