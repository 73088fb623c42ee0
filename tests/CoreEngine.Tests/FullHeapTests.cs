using System;
using System.Collections.Generic;
using System.Globalization;
using System.Linq;
using System.Threading.Tasks;
using CoreEngine.Cli.Cluster;
using CoreEngine.Tests.Support;
using Xunit;

namespace CoreEngine.Tests;

/// <summary>Processes with default options, each under a heap limit of 256 MiB.</summary>
[Trait("Category", "Long")]
public sealed class FullHeapTests : IDisposable
{
    /// <summary>A document keeps longer values on disk, so they do not fill the heap.</summary>
    private const int ResidentBytes = 496;

    private static readonly TimeSpan Timeout = TimeSpan.FromMinutes(2);

    private readonly ScratchDirectory _root = new();
    private readonly List<ChildProcess> _replicas = [];
    private string[] _addresses = [];

    /// <summary>The replicas up to this ID get 320 MiB.</summary>
    private int _largerHeaps;
    private bool _collectsInBackground = true;

    [Theory]
    [InlineData(ResidentBytes, true)]
    [InlineData(8, false)]
    public async Task Full_replicas_refuse_restart_delete_and_write_again(int valueBytes, bool alternates)
    {
        await StartAsync(3, valueBytes);
        int both = 0;
        while (alternates && await AddAsync("put", both) && await AddAsync("set", both))
        {
            both++;
        }

        (int sets, int puts) = (await FillAsync("set", both), await FillAsync("put", both));
        Assert.True(sets > 100 && puts > 20, $"only {sets} changes and {puts} transactions fit");

        // The first restart replays the log, and the second loads snapshots.
        for (int round = 0; round < 2; round++)
        {
            await RestartAsync(valueBytes);
            foreach (ChildProcess replica in _replicas)
            {
                Assert.Equal($"{valueBytes}", await AskAsync(replica, $"get {puts - 1}"));
                await UntilAsync(async () => await AskAsync(replica, $"read {sets - 1}") == $"{valueBytes}");
                Assert.Equal("ok", await AskAsync(replica, "snapshot 0"));
            }
        }

        (sets, puts) = (await FillAsync("set", sets), await FillAsync("put", puts));
        foreach (string line in Enumerable.Range(0, puts / 2).Select(static i => $"delete {i}")
            .Concat(Enumerable.Range(0, sets / 2).Select(static i => $"remove {i}")))
        {
            Assert.Equal("ok", await AskAsync(_replicas[0], line));
        }

        foreach (ChildProcess replica in _replicas)
        {
            await UntilAsync(async () => await AskAsync(replica, "put 0") == "ok", timeout: Timeout);
            await UntilAsync(async () => await AskAsync(replica, "set 0") == "ok", timeout: Timeout);
        }
    }

    [Theory]
    [InlineData(ResidentBytes, 620)]
    [InlineData(8, 420)]
    public async Task A_replica_that_missed_a_rewrite_of_short_values_catches_up(int valueBytes, int last)
    {
        // A snapshot during the rewrite keeps old values, which could fill the budgets of the two that write.
        _largerHeaps = 2;
        await StartAsync(3, valueBytes);
        await WriteThroughAsync(last - 1);
        await UntilAsync(async () => await AskAsync(_replicas[2], $"read {last - 1}") == $"{valueBytes}");
        _replicas[2].Kill();
        _ = await _replicas[2].WaitAsync();
        await WriteThroughAsync(last);

        _replicas[2].Dispose();
        _replicas[2] = Spawn(["fill", _root.Sub("3"), "3", $"{valueBytes}", .. _addresses]);
        await UntilAsync(async () => await AskAsync(_replicas[2], $"read {last}") == $"{valueBytes}"
            || _replicas[2].Tail().Contains("OutOfMemory", StringComparison.Ordinal));
        Assert.Equal("ok", await AskAsync(_replicas[2], "remove 0"));

        async Task WriteThroughAsync(int end)
        {
            for (int batch = 0; batch <= end; batch++)
            {
                await UntilAsync(async () => await AskAsync(_replicas[0], $"set {batch}") == "ok", $"batch {batch}");
            }
        }
    }

    [Theory]
    [InlineData("raft", 'x', 40, 300_000)]
    [InlineData("raft", '\u0436', 1000, 5000)]
    [InlineData("hotstuff", 'x', 40, 150_000)]
    [InlineData("hotstuff", '\u0436', 1000, 2500)]
    public async Task A_typed_state_that_the_budget_accepted_is_saved_and_migrated(
        string protocol, char letter, int length, int recordsMin)
    {
        HostProcess.Format(_root.Sub("1"));
        using ChildProcess replica =
            Spawn(["typed", _root.Sub("1"), protocol, $"{Cluster.FreeAddress()}", new(letter, length)]);
        string? counts = await replica.ReadLineAsync().WaitAsync(Timeout);
        Assert.True(counts is not null, replica.Tail());
        int records = int.Parse(Assert.Single(counts.Split(' ').Distinct()), CultureInfo.InvariantCulture);
        Assert.InRange(records, recordsMin, int.MaxValue);
    }

    /// <summary>The state is stopped in time for a backup although its commands are tiny. A small one is not stopped,
    /// even beside objects that fill the budget. Either accepts commands again once it is cleared.</summary>
    [Theory]
    [InlineData(0, 100_000, "MemoryFull")]
    [InlineData(170, 10, "None")]
    public async Task A_typed_state_is_stopped_by_its_own_size(int heldMiB, int chars, string refusal)
    {
        HostProcess.Format(_root.Sub("1"));
        using ChildProcess replica =
            Spawn(["grow", _root.Sub("1"), $"{Cluster.FreeAddress()}", $"{heldMiB}", $"{chars}"]);
        string[] result = (await replica.ReadLineAsync().WaitAsync(Timeout))?.Split(' ') ?? [];
        Assert.True(result.Length == 2, replica.Tail());
        Assert.Equal(refusal, result[1]);
        Assert.InRange(int.Parse(result[0], CultureInfo.InvariantCulture), 150, 3000);
    }

    [Theory]
    [InlineData("set", "export 0")]
    [InlineData("set", "scan 0")]
    [InlineData("append", "list 0")]
    public async Task A_read_whose_result_does_not_fit_is_refused(string write, string read)
    {
        await StartAsync(1, 16 << 10);
        for (int batch = 0; batch < 200; batch++)
        {
            Assert.True(await AddAsync(write, batch));
        }

        Assert.Equal("None", await AskAsync(_replicas[0], read));
        for (int batch = 200; batch < 2400; batch++)
        {
            Assert.True(await AddAsync(write, batch));
        }

        Assert.Equal("MemoryFull", await AskAsync(_replicas[0], read));
        Assert.Equal("ok", await AskAsync(_replicas[0], "remove 0"));
    }

    [Theory]
    [InlineData("text 0")]
    [InlineData("edit 0")]
    [InlineData("compact 0")]
    public async Task A_text_is_not_decoded_unless_it_fits(string call)
    {
        await StartAsync(1, 16 << 10);
        Assert.Equal("None", await AskAsync(_replicas[0], "type 6"));
        for (int i = 0; i < 5; i++)
        {
            Assert.Equal("None", await AskAsync(_replicas[0], call));
        }

        await RestartAsync(16 << 10);
        _ = await AskAsync(_replicas[0], "hold 180");
        Assert.Equal("MemoryFull", await AskAsync(_replicas[0], call));
        Assert.Equal("ok", await AskAsync(_replicas[0], "remove 0"));
    }

    [Theory]
    [InlineData("put")]
    [InlineData("set")]
    public async Task A_large_application_heap_leaves_the_data_an_eighth_of_the_budget(string write)
    {
        await StartAsync(1, write == "set" ? ResidentBytes : 16 << 10);
        _ = await AskAsync(_replicas[0], "hold 140");

        // 160 batches are 20 MiB.
        Assert.InRange(await FillAsync(write, 0), 100, 200);
    }

    /// <summary>Until its events are stable, a document takes three times the size of its data.</summary>
    [Theory]
    [InlineData(160, true)]
    [InlineData(180, true)]
    [InlineData(200, true)]
    [InlineData(160, false)]
    [InlineData(200, false)]
    public async Task The_data_loses_its_share_before_the_heap_is_exhausted(int heldMiB, bool inBackground)
    {
        _collectsInBackground = inBackground;
        await StartAsync(1, ResidentBytes);
        _ = await AskAsync(_replicas[0], $"hold {heldMiB}");

        _ = await FillAsync("set", 0);
        Assert.InRange(int.Parse(await AskAsync(_replicas[0], "live 0"), CultureInfo.InvariantCulture), heldMiB, 220);
        Assert.Equal("ok", await AskAsync(_replicas[0], "remove 0"));
    }

    [Fact]
    public async Task A_machine_of_unknown_size_is_checked_against_the_whole_heap()
    {
        await StartAsync(1, 16 << 10);
        _ = await AskAsync(_replicas[0], "hold 170");
        Assert.Equal("MemoryFull", await AskAsync(_replicas[0], "check 0"));
    }

    [Theory]
    [InlineData(true, 130, "None")]
    [InlineData(true, 170, "MemoryFull")]
    [InlineData(false, 130, "None")]
    [InlineData(false, 170, "MemoryFull")]
    public async Task An_idle_replica_stops_collecting(bool inBackground, int heldMiB, string refusal)
    {
        _collectsInBackground = inBackground;
        await StartAsync(1, 16 << 10);
        ChildProcess replica = _replicas[0];
        Assert.Equal("None", await AskAsync(replica, "check 0"));
        _ = await AskAsync(replica, $"hold {heldMiB}");
        string blocking = await AskAsync(replica, "blocking 0");
        Assert.Equal(refusal, await AskAsync(replica, "check 0"));
        if (inBackground || refusal == "None")
        {
            Assert.Equal(blocking, await AskAsync(replica, "blocking 0"));
        }

        // One more collection may follow the last write.
        int collections = await CollectionsAsync();
        await Task.Delay(TimeSpan.FromSeconds(9));
        Assert.InRange(await CollectionsAsync() - collections, 0, 1);

        _ = await AskAsync(replica, "drop 0");
        await UntilAsync(async () => await AskAsync(replica, "check 0") == "None");

        async Task<int> CollectionsAsync() =>
            int.Parse(await AskAsync(replica, "collections 0"), CultureInfo.InvariantCulture);
    }

    [Fact]
    public async Task A_full_replica_measures_again_for_a_writer_at_its_peer()
    {
        _collectsInBackground = false;
        await StartAsync(2, 16 << 10);
        _ = await Task.WhenAll(_replicas.Select(static replica => AskAsync(replica, "check 0")));
        _ = await AskAsync(_replicas[1], "hold 170");
        await UntilAsync(async () => await AskAsync(_replicas[0], "put 0") == "full");

        _ = await AskAsync(_replicas[1], "drop 0");
        await UntilAsync(async () => await AskAsync(_replicas[0], "put 0") == "ok");
    }

    public void Dispose()
    {
        _replicas.ForEach(static replica => replica.Dispose());
        _root.Dispose();
    }

    private static async Task<string> AskAsync(ChildProcess replica, string line)
    {
        replica.WriteLine(line);
        return await replica.ReadLineAsync().WaitAsync(Timeout)
            ?? throw new InvalidOperationException($"The process ended at '{line}': {replica.Tail()}");
    }

    private ChildProcess Spawn(string[] arguments, int heapMiB = 256) => ChildProcess.Spawn(
        HostProcess.Command(arguments),
        new()
        {
            OnError = static _ => { },
            Environment =
            {
                ["DOTNET_GCHeapHardLimit"] = $"0x{heapMiB << 20:x}",
                ["DOTNET_gcConcurrent"] = _collectsInBackground ? "1" : "0",
            },
        });

    private async Task<bool> AddAsync(string command, int batch)
    {
        ChildProcess replica = _replicas[batch % _replicas.Count];
        string reply = await AskAsync(replica, $"{command} {batch}");
        Assert.True(reply is "ok" or "full", $"{command} {batch}: {reply}\n{replica.Tail()}");
        return reply == "ok";
    }

    private async Task<int> FillAsync(string command, int batch)
    {
        while (await AddAsync(command, batch))
        {
            batch++;
        }

        return batch;
    }

    private Task StartAsync(int replicas, int valueBytes)
    {
        _addresses = [.. FreePorts.Addresses(replicas).Select(static address => $"{address}")];
        for (uint id = 1; id <= replicas; id++)
        {
            Engine.Format(_root.Sub($"{id}"), new(5, 5), id, 1024 * 1024);
        }

        return RestartAsync(valueBytes);
    }

    private async Task RestartAsync(int valueBytes)
    {
        foreach (ChildProcess replica in _replicas)
        {
            Assert.False(replica.HasExited, replica.Tail());
            replica.Kill();
            _ = await replica.WaitAsync();
            replica.Dispose();
        }

        _replicas.Clear();
        _replicas.AddRange(Enumerable.Range(1, _addresses.Length).Select(id => Spawn(
            ["fill", _root.Sub($"{id}"), $"{id}", $"{valueBytes}", .. _addresses], id <= _largerHeaps ? 320 : 256)));
    }
}
