using System;
using System.Collections.Generic;
using System.Linq;
using System.Threading;
using System.Threading.Tasks;
using CoreEngine.Recipes.Sharding;
using CoreEngine.Recipes.Storage;
using Xunit;

namespace CoreEngine.Recipes.Tests.Sharding;

/// <summary>Writers that count up their own keys through the router, and check every read against what they wrote.
/// </summary>
internal sealed class RegisterLoad(TestCluster cluster, int keys = 24, int writers = 3)
{
    private readonly int[] _values = new int[keys];
    private readonly List<Task> _writers = [];
    private bool _isStopping;

    internal int Writes { get; private set; }

    /// <summary>The longest that one read or write has taken.</summary>
    internal TimeSpan Slowest { get; private set; }

    internal static StoreKey Key(int index) => $"k{index:D3}";

    /// <summary>Gives every key its first value.</summary>
    internal async Task FillAsync()
    {
        TestProcess client = cluster.NewClient();
        for (int index = 0; index < keys; index++)
        {
            await WriteAsync(client, index);
        }

        Slowest = TimeSpan.Zero;
    }

    internal void Start(int pauseMs = 10)
    {
        _isStopping = false;
        _writers.AddRange(Enumerable.Range(0, writers).Select(writer => LoopAsync(writer, pauseMs)));
    }

    /// <summary>Stops the writers, then checks every key, and that only its owner still stores it.</summary>
    internal async Task StopAndCheckAsync()
    {
        _isStopping = true;
        await Task.WhenAll(_writers);
        _writers.Clear();
        await CheckAsync(cluster.NewClient());
        for (int index = 0; index < keys && cluster.Map.Move is null; index++)
        {
            StoreKey key = Key(index);
            Assert.Same(
                cluster.OwnerOf(key),
                Assert.Single(cluster.DataGroups, it => it.Data.Store.State.Versions.Chains.Find(key) is not null));
        }
    }

    internal async Task CheckAsync(TestProcess client)
    {
        for (int index = 0; index < keys; index++)
        {
            await ReadAsync(client, index);
        }
    }

    /// <summary>Every retry has the same ID, so a repeat that took effect again would be read as an old value.
    /// </summary>
    internal async Task WriteAsync(TestProcess client, int index)
    {
        byte[] value = new byte[100];
        _ = BitConverter.TryWriteBytes(value, _values[index] + 1);
        var id = new RequestId(Key(index), HybridTime.Of(client.Time.GetUtcNow()), (ulong)cluster.Random.NextInt64());
        var put = new StoreRequest(StoreOperation.Commit) { Owner = new(id, 1), Writes = [new(Key(index), value)] };
        StoreReply reply = await SendAsync(client, Key(index), put);
        Assert.Equal(StoreStatus.Ok, Assert.Single(reply.Decisions).Status);
        _values[index]++;
        Writes++;
    }

    private async Task ReadAsync(TestProcess client, int index)
    {
        var get = new StoreRequest(StoreOperation.Read)
        {
            Range = KeyRange.Of(Key(index)),
            Timestamp = HybridTime.Latest,
            Limit = 1,
        };
        StoreReply reply = await SendAsync(client, Key(index), get);
        Assert.Equal(_values[index], BitConverter.ToInt32(Assert.Single(reply.Items).Value));
    }

    private async Task LoopAsync(int writer, int pauseMs)
    {
        TestProcess client = cluster.NewClient();
        while (!_isStopping)
        {
            int index = writer + (writers * cluster.Random.Next(keys / writers));
            await ReadAsync(client, index);
            await WriteAsync(client, index);
            await cluster.DelayAsync(cluster.Random.Next(2 * pauseMs));
        }
    }

    private async Task<StoreReply> SendAsync(TestProcess client, StoreKey key, StoreRequest request)
    {
        StoreRouter router = client.Router;
        TimeSpan start = cluster.Now;
        for (int attempt = 0; ; attempt++)
        {
            uint group = router.Locate(key).Group;
            GroupReply reply = request.IsQuery
                ? await router.QueryAsync(group, request.Encode(), CancellationToken.None)
                : await router.ProposeAsync(group, request.Encode(), 1024, CancellationToken.None);
            if (reply.Outcome == GroupOutcome.Applied)
            {
                Slowest = TimeSpan.FromTicks(long.Max(Slowest.Ticks, (cluster.Now - start).Ticks));
                return StoreReply.Decode(reply.Payload.Span);
            }

            Assert.True(attempt < 1000, $"Key {key} is not served.");
            await router.BackoffAsync(attempt, CancellationToken.None);
        }
    }
}
