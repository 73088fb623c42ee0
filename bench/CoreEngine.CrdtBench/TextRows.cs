using System;
using System.Buffers;
using System.Collections.Generic;
using System.Diagnostics;
using System.IO;
using System.Linq;
using System.Text.Json;
using System.Threading.Tasks;
using CoreEngine.Cli.Bench;
using CoreEngine.Cli.Cluster;
using CoreEngine.Cli.Traces;

namespace CoreEngine.CrdtBench;

/// <summary>The public editing traces in <see cref="SharedText"/>, beside Yjs and Loro in Node.js.</summary>
internal static class TextRows
{
    /// <summary>CPU time, so that the JIT reaches its last tier on a busy machine too.</summary>
    private static readonly TimeSpan Rounds = TimeSpan.FromSeconds(2);

    internal static async Task RunAsync(Report report, string directory)
    {
        if (Environment.GetEnvironmentVariable("COREENGINE_DATA") is not { Length: > 0 } data)
        {
            Console.WriteLine("\nText beside Yjs and Loro: skipped. COREENGINE_DATA does not name the editing traces.");
            return;
        }

        string folder = Path.Combine(data, "editing-traces");
        Dictionary<string, double> peers = await RunPeersAsync(folder);
        (TracePatch[] patches, string paper) = ReadPatches(folder, "automerge-paper");
        double each = Measure(paper, () => Edit(patches, updatePerEdit: true));
        double batch = Measure(paper, () => Edit(patches, updatePerEdit: false));
        byte[] saved = Edit(patches, updatePerEdit: false).Save();
        double load = Measure(paper, () => SharedText.Load(saved, 9));
        EditingTrace friends = Read(folder, "friendsforever");
        List<byte[]> updates = TraceReplay.UpdatesOf(friends);
        double remote = Measure(friends.End, () => TraceReplay.Merge(updates));

        report.Heading("Text in memory", "CoreEngine", "Yjs");
        Row("automerge-paper, an update per edit", each, "yjsEach", "ms", 25);
        Row("automerge-paper, one update", batch, "yjsBatch", "ms", 25);
        Row("load and read", load, "yjsLoad", "ms", 2.5);
        Row("saved size", saved.Length, "yjsBytes", "bytes", null);
        Row("friendsforever, remote updates", remote, "yjsRemote", "ms", 4);
        report.Heading("Text in memory", "CoreEngine", "Loro");
        Row("automerge-paper, an update per edit", each, "loroEach", "ms", 1);
        Row("automerge-paper, one update", batch, "loroBatch", "ms", 1);
        Row("load and read", load, "loroLoad", "ms", null);
        Row("saved size (Loro keeps the history)", saved.Length, "loroBytes", "bytes", null);
        report.Heading("Size of automerge-paper", "CoreEngine", "limit");
        report.Ratio("saved", saved.Length, 110e3, "bytes", saved.Length / 110e3, atMost: 1);
        double memory = MemoryOf(saved);
        report.Ratio("loaded", memory, 1e6, "bytes", memory / 1e6, atMost: 1);

        void Row(string name, double ours, string peer, string unit, double? atLeast) =>
            report.Ratio(name, ours, peers[peer], unit, peers[peer] / ours, atLeast);
    }

    private static EditingTrace Read(string folder, string name) =>
        TraceFile.Read(File.ReadAllBytes(Path.Combine(folder, $"{name}.json.gz")))[0];

    private static (TracePatch[], string) ReadPatches(string folder, string name)
    {
        EditingTrace trace = Read(folder, name);
        return ([.. trace.Steps.SelectMany(static step => step.Patches)], trace.End);
    }

    private static async Task<Dictionary<string, double>> RunPeersAsync(string folder)
    {
        string packages = Environment.GetEnvironmentVariable("COREENGINE_NPM_PEERS")
            ?? throw new InvalidOperationException("Run ./build.sh bench crdt-peers, which installs Yjs and Loro.");
        ChildResult node = await ChildProcess.RunAsync(["node", Path.Combine(packages, "text.mjs"), folder]);
        return JsonSerializer.Deserialize<Dictionary<string, double>>(node.RequireSuccess())!;
    }

    private static SharedText Edit(TracePatch[] patches, bool updatePerEdit)
    {
        (var text, var update) = (new SharedText(1), new ArrayBufferWriter<byte>());
        foreach ((int position, int deleted, string inserted) in patches)
        {
            text.Replace(position, deleted, inserted, TextUnit.CodePoint);
            if (updatePerEdit)
            {
                text.WriteUpdate(update);
                update.ResetWrittenCount();
            }
        }

        text.WriteUpdate(update);
        return text;
    }

    /// <summary>The median of the later half of the rounds, in milliseconds. It includes reading the text.</summary>
    private static double Measure(string expected, Func<SharedText> round)
    {
        var times = new List<double>();
        for (TimeSpan end = Environment.CpuUsage.TotalTime + Rounds; Environment.CpuUsage.TotalTime < end;)
        {
            long start = Stopwatch.GetTimestamp();
            string text = round().ToString();
            times.Add(Stopwatch.GetElapsedTime(start).TotalMilliseconds);
            if (text != expected)
            {
                throw new InvalidOperationException("The final text is wrong.");
            }
        }

        return new Series(times.Skip(times.Count / 2)).Median;
    }

    private static double MemoryOf(byte[] saved)
    {
        long before = GC.GetTotalMemory(forceFullCollection: true);
        SharedText[] texts = [.. Enumerable.Range(0, 20).Select(_ => SharedText.Load(saved, 9))];
        long after = GC.GetTotalMemory(forceFullCollection: true);
        GC.KeepAlive(texts);
        return (double)(after - before) / texts.Length;
    }
}
