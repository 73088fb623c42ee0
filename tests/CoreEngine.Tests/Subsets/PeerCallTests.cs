// Goal: calls between replicas report whether they may have run, stay bounded, and do not harm replication.
// Method: real engines, in memory and on loopback.
using System;
using System.Collections.Generic;
using System.Linq;
using System.Threading;
using System.Threading.Tasks;
using CoreEngine.IO.Transport;
using CoreEngine.Loop;
using CoreEngine.Protocol;
using CoreEngine.Protocol.Wire;
using CoreEngine.Rpc;
using CoreEngine.Tests.Support;
using Xunit;
using static CoreEngine.Tests.Subsets.InitialMembersTests;

namespace CoreEngine.Tests.Subsets;

public sealed class PeerCallTests
{
    private static readonly TimeSpan Timeout = Cluster.Patience;
    private static readonly CallHandler Echo = static (_, request, _) => new(request);

    [Theory]
    [InlineData(PeerTransport.Auto, true)]
    [InlineData(PeerTransport.Pipelines, false)]
    public async Task Large_calls_and_proposals_share_a_connection(PeerTransport transport, bool usesTls)
    {
        using var trial = new TrialCertificates(Cluster.Id);
        _ = trial.Write(1, trial.Authority, trial.Authority.RootPem);
        _ = trial.Write(2, trial.Authority, trial.Authority.RootPem);
        await using Cluster cluster = await Cluster.OpenAsync(2, options => options with
        {
            PeerTransport = transport,
            TransportSecurity = usesTls ? trial.Of(options.Replica) : null,
        });

        await EchoUnderLoadAsync(cluster);
    }

    [SimulatedFact]
    public async Task Replicas_that_share_no_group_any_more_reconnect_for_calls()
    {
        await using Cluster cluster = await Cluster.OpenAsync(2, group: new() { Join = true });
        foreach (uint replica in new uint[] { 1, 2 })
        {
            // Reopened without the list, the only group gives the engine no reason to dial the other replica.
            var alone = new GroupOptions { Group = 1 + replica, InitialMembers = [replica] };
            _ = await CommitAsync(await cluster.Engine(replica).OpenGroupAsync("own", new RecordingMachine(), alone));
            await cluster.StopAsync(replica);
        }

        await using Engine first = await Engine.OpenAsync(cluster.OptionsOf(1));
        _ = await CommitAsync(await first.OpenGroupAsync("own", new RecordingMachine(), new() { Group = 2 }));
        await using Engine second = await Engine.OpenAsync(cluster.OptionsOf(2));
        _ = await CommitAsync(await second.OpenGroupAsync("own", new RecordingMachine(), new() { Group = 3 }));
        using IDisposable handler = second.Calls.Register("echo", Echo);

        await UntilAsync(async () => (await first.Calls.CallAsync(2, "echo", default, Timeout)).MayHaveRun);
    }

    [Theory]
    [InlineData(1u)]
    [InlineData(2u)]
    public async Task Each_failure_has_its_own_status(uint target)
    {
        await using InMemoryCluster cluster = await ConnectAsync();
        PeerCalls calls = cluster[1].Calls;
        PeerCalls callee = cluster[target].Calls;
        using IDisposable thrower = callee.Register("throw", static (_, _, _) => throw new FormatException("bad"));
        using IDisposable large = callee.Register("large", static (_, _, _) => new(new byte[(768 * 1024) + 1]));
        using (callee.Register("who", static (caller, _, _) => new(new[] { (byte)caller })))
        {
            Assert.Equal([1], (await calls.CallAsync(target, "who", default, Timeout)).Reply.ToArray());
            _ = Assert.Throws<ArgumentException>(() => callee.Register("who", Echo));
        }

        CallResult thrown = await calls.CallAsync(target, "throw", default, Timeout);

        Assert.Equal("the handler threw FormatException: bad", thrown.Error);
        Expect(CallStatus.HandlerFailed, true, thrown);
        Expect(CallStatus.HandlerFailed, true, await calls.CallAsync(target, "large", default, Timeout));
        Expect(CallStatus.NoHandler, false, await calls.CallAsync(target, "who", default, TimeSpan.MaxValue));
        Expect(CallStatus.Unreachable, false, await calls.CallAsync(9, "throw", default, Timeout));
        byte[] request = new byte[PeerCalls.MaxMessageBytes + 1];
        Expect(CallStatus.TooLarge, false, await calls.CallAsync(target, "throw", request, Timeout));
        _ = await Assert.ThrowsAsync<ArgumentException>(() => calls.CallAsync(target, new('x', 129), default, Timeout));
        _ = await Assert.ThrowsAsync<ArgumentOutOfRangeException>(() => calls.CallAsync(target, "x", default, default));
    }

    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public async Task A_partition_or_shutdown_makes_a_sent_call_unknown_and_later_calls_unreachable(bool disposes)
    {
        await using InMemoryCluster cluster = await ConnectAsync();
        var started = new TaskCompletionSource<CancellationToken>();
        using IDisposable handler = cluster[2].Calls.Register("wait", async (_, request, token) =>
        {
            started.SetResult(token);
            await Task.Delay(System.Threading.Timeout.Infinite, token);
            return request;
        });
        Task<CallResult> call = cluster[1].Calls.CallAsync(2, "wait", default, TimeSpan.FromDays(1));
        CancellationToken handlerToken = await started.Task.WaitAsync(Timeout);

        if (disposes)
        {
            await cluster[1].DisposeAsync();
        }
        else
        {
            cluster.Partition(1);
        }

        Expect(CallStatus.Unknown, true, await call.WaitAsync(Timeout));
        Expect(CallStatus.Unreachable, false, await cluster[1].Calls.CallAsync(2, "wait", default, Timeout));
        await cluster[2].DisposeAsync();

        // The cancellation reaches a handler on the thread pool, so that its callbacks cannot block the disposal.
        await Assert.ThrowsAsync<TaskCanceledException>(() => Ambient.Delay(Timeout, handlerToken));
    }

    [Fact]
    public async Task Both_sides_bound_the_calls_in_flight_and_a_blocked_handler_stops_nothing_else()
    {
        await using InMemoryCluster cluster = await ConnectAsync();
        IReadOnlyDictionary<uint, Group> groups =
            await cluster.OpenGroupAsync("orders", static () => new RecordingMachine { InlineSafe = false });
        PeerCalls calls = cluster[1].Calls;
        var release = new TaskCompletionSource();
        using IDisposable handler = cluster[2].Calls.Register("block", (_, request, token) =>
        {
#pragma warning disable CA1849 // The handler blocks on purpose.
            release.Task.Wait(token);
#pragma warning restore CA1849
            return new(request);
        });
        using var cancel = new CancellationTokenSource();
        Task<CallResult>[] blocked =
            [.. Enumerable.Range(1, 1023).Select(_ => calls.CallAsync(2, "block", default, Timeout, cancel.Token))];

        // Requests arrive in order, so this reply shows that all of them have been accepted.
        Expect(CallStatus.NoHandler, false, await calls.CallAsync(2, "none", default, Timeout));
        Task<CallResult> last = calls.CallAsync(2, "block", default, Timeout);
        CallResult byCaller = await calls.CallAsync(2, "block", default, Timeout);
        await cancel.CancelAsync();
        _ = await Assert.ThrowsAnyAsync<OperationCanceledException>(() => Task.WhenAll(blocked));
        CallResult byCallee = await calls.CallAsync(2, "block", default, Timeout);
        _ = await CommitAsync(groups[2]);
        release.SetResult();

        Expect(CallStatus.Overloaded, false, byCaller);
        Assert.Contains("already in flight", byCaller.Error, StringComparison.Ordinal);
        Expect(CallStatus.Overloaded, false, byCallee);
        Assert.Contains("is handling too many", byCallee.Error, StringComparison.Ordinal);
        Expect(CallStatus.Replied, true, await last);
    }

    [Fact]
    public async Task A_peer_that_reads_nothing_is_sent_one_window_and_withdrawn_requests_never_run()
    {
        await using InMemoryCluster cluster = await ConnectAsync();
        PeerCalls calls = cluster[1].Calls;
        int runs = 0;
        using IDisposable handler = cluster[2].Calls.Register("count", (_, _, _) =>
        {
            _ = Interlocked.Increment(ref runs);
            return default;
        });
        (TaskCompletionSource paused, TaskCompletionSource resume) = (new(), new());
        cluster[2].Host.Loop.Post(() =>
        {
            _ = Task.Run(paused.SetResult);
            _ = resume.Task.Wait(Timeout);
        });
        await paused.Task;
        byte[] window = new byte[CallLink.WindowBytes];

        Task<CallResult> sent = calls.CallAsync(2, "count", window, Timeout);
        CallResult[] held = await Task.WhenAll(
            Enumerable.Range(0, 40).Select(_ => calls.CallAsync(2, "count", window, TimeSpan.FromMilliseconds(100))));
        resume.SetResult();

        Assert.All(held, static result => Expect(CallStatus.Overloaded, false, result));
        Assert.Contains(held, static result => result.Error!.Contains("filled up", StringComparison.Ordinal));
        Expect(CallStatus.Replied, true, await sent);
        await UntilAsync(async () => (await calls.CallAsync(2, "count", window, Timeout)).MayHaveRun);
        Assert.Equal(2, runs);
    }

    [Fact]
    public async Task A_timeout_is_unknown_and_cancels_the_handler()
    {
        await using InMemoryCluster cluster = await ConnectAsync();
        var cancelled = new TaskCompletionSource();
        using IDisposable handler = cluster[2].Calls.Register("wait", async (_, request, token) =>
        {
            await Task.Delay(System.Threading.Timeout.Infinite, token).ConfigureAwait(
                ConfigureAwaitOptions.SuppressThrowing | ConfigureAwaitOptions.ContinueOnCapturedContext);
            cancelled.TrySetResult();
            await new TaskCompletionSource().Task;
            return request;
        });

        // On a busy machine, a call can time out before it is sent or its handler starts.
        await UntilAsync(async () =>
        {
            CallResult result = await cluster[1].Calls.CallAsync(2, "wait", default, TimeSpan.FromMilliseconds(100));
            Assert.Contains(result.Status, new[] { CallStatus.Unknown, CallStatus.Overloaded });
            return result.Status == CallStatus.Unknown && cancelled.Task.IsCompleted;
        });
    }

    [Fact]
    public async Task Malformed_frames_are_dropped()
    {
        await using InMemoryCluster cluster = await ConnectAsync();
        using IDisposable handler = cluster[2].Calls.Register("a", Echo);
        byte[][] malformed =
        [
            [], [0], [4], [2], [3, 0], [1, 1, 0, 0, 0], [1, 1, 0, 0, 0, 0], [1, 1, 0, 0, 0, 2, 97],
            [1, 0, 0, 0, 0, 1, 97], [1, 1, 0, 0, 0, 1, 255], CallBody.Reply(1, new byte[PeerCalls.MaxMessageBytes + 1]),
        ];
        EngineLoop sender = cluster[1].Host.Loop;
        var header = new FrameHeader((byte)MessageType.Call, 0, 0, 1, 2, 0, ulong.MaxValue, 0);

        Assert.All(malformed, static body => Assert.False(CallBody.TryRead(body, out _)));
        Assert.True(await sender.Requests.CallAsync(
            () => malformed.Append([3]).Append([2, 200]).All(body => sender.Shard.TrySend(Lane.Bulk, header, body)),
            static () => false,
            default));
        Expect(CallStatus.Replied, true, await cluster[1].Calls.CallAsync(2, "a", default, Timeout));
        Assert.Null(cluster[2].Fault);
    }

    [Fact]
    public void The_wire_format_is_stable()
    {
        Assert.Equal("01E80300000261620708", Convert.ToHexString(CallBody.Request(1000, "ab"u8, [7, 8])));
        Assert.Equal("020507", Convert.ToHexString(CallBody.Reply((byte)CallStatus.NoHandler, [7])));
        Assert.Equal("03", Convert.ToHexString(CallBody.Credit));
    }

    /// <summary>Sends more than a lane's buffer holds, in both directions, while the group commits.</summary>
    internal static async Task EchoUnderLoadAsync(Cluster cluster)
    {
        _ = await cluster.LeaderAsync();
        using IDisposable handler = cluster.Engine(2).Calls.Register("echo", Echo);
        byte[] request = RecordingMachine.Command(7, PeerCalls.MaxMessageBytes);

        Task<CallResult[]> calls = Task.WhenAll(
            Enumerable.Range(0, 16).Select(_ => cluster.Engine(1).Calls.CallAsync(2, "echo", request, Timeout)));
        _ = await CommitAsync(cluster.Group(1));

        Assert.All(await calls, result => Assert.True(result.Reply.Span.SequenceEqual(request), result.Error));
    }

    private static async Task<InMemoryCluster> ConnectAsync()
    {
        InMemoryCluster cluster = await InMemoryCluster.StartAsync(2);
        await UntilAsync(
            async () => (await cluster[1].Calls.CallAsync(2, "none", default, Timeout)).Status == CallStatus.NoHandler);
        return cluster;
    }

    private static void Expect(CallStatus status, bool mayHaveRun, CallResult result) =>
        Assert.Equal((status, mayHaveRun), (result.Status, result.MayHaveRun));
}
