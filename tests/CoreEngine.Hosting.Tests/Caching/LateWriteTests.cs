using System;
using System.Collections.Generic;
using System.IO.Pipelines;
using System.Linq;
using System.Runtime.CompilerServices;
using System.Threading;
using System.Threading.Tasks;
using CoreEngine.Crypto;
using CoreEngine.Hosting.Caching;
using CoreEngine.Model;
using Xunit;

namespace CoreEngine.Hosting.Tests.Caching;

/// <summary>A write must not enter the log after its deadline, whether it waited in a queue or on a link.</summary>
public class LateWriteTests
{
    /// <summary>A writer whose log time is old sends the write, and so stands for a link that held it.</summary>
    [SimulatedTheory]
    [InlineData(false, false, 0)]
    [InlineData(false, true, 0)]
    [InlineData(false, true, 50_000)] // Compressed.
    [InlineData(true, false, 0)]
    [InlineData(true, true, 0)]
    public async Task An_overdue_write_is_refused_and_a_waiting_caller_gets_a_new_deadline(
        bool isHotStuff, bool isSent, int valueBytes)
    {
        var options = new CacheOptions { Timeout = TimeSpan.FromMinutes(1) };
        await using var engines = await InMemoryCluster.StartAsync(
            4, engine => engine with { ProposalTimeout = options.Timeout });
        CacheMachine[] machines = [new(), new(), new(), new()];
        Group[] groups = await Task.WhenAll(Ed25519Keys.Generate(1, 2, 3, 4).Select(async (keys, i) =>
            await engines[keys.Replica].OpenGroupAsync("cache", machines[i], isHotStuff
                ? GroupOptions.HotStuff(keys, new() { AllowUnauthenticatedPeers = true })
                : GroupOptions.Raft())));
        using var first = new CacheClient(groups[0], machines[0], options);
        long now = await first.WriteAsync(new(CacheOperation.Remove, "x"), default, default);
        await UntilAsync(() => machines.All(machine => machine.ExtrapolatedTime >= now));
        int writer = ((int)groups[0].Status.Leader - (isSent ? 0 : 1)) % groups.Length;
        if (isSent)
        {
            ClockOffsetOf(machines[writer]) -= 600_000;
        }

        var late = new CacheCommand(CacheOperation.Set, "x")
        {
            Sequence = CacheCommand.SequenceAt(now - 1),
            SizeLimit = options.SizeLimit,
        };
        byte[] bytes = new byte[late.ValueOffset + valueBytes];
        late.Write(default, bytes);
        Assert.Equal(Outcome.Refused, (await groups[writer].ProposeAsync(bytes)).Outcome);

        using var client = new CacheClient(groups[writer], machines[writer], options);
        await client.WriteAsync(new(CacheOperation.Set, "y"), default, default);
        Assert.NotNull(await first.ReadAsync("y", static value => value, default));
        Assert.Null(await first.ReadAsync("x", static value => value, default));
    }

    /// <summary>The two do not prove the write overdue, but it is withdrawn, so its caller may take a new deadline.
    /// </summary>
    [SimulatedFact]
    public async Task A_write_that_one_member_rejects_while_another_is_down_is_refused()
    {
        var options = new CacheOptions { Timeout = TimeSpan.FromMinutes(1) };
        await using var engines = await InMemoryCluster.StartAsync(
            4, engine => engine with { ProposalTimeout = options.Timeout });
        CacheMachine[] machines = [new(), new(), new()];
        Group[] groups = await Task.WhenAll(Ed25519Keys.Generate(1, 2, 3, 4).Take(3).Select(async (keys, i) =>
            await engines[keys.Replica].OpenGroupAsync(
                "cache", machines[i], GroupOptions.HotStuff(keys, new() { AllowUnauthenticatedPeers = true }))));
        using var client = new CacheClient(groups[0], machines[0], options);
        long now = await client.WriteAsync(new(CacheOperation.Remove, "x"), default, default);
        await UntilAsync(() => machines.All(machine => machine.ExtrapolatedTime >= now));
        int writer = (int)groups[0].Status.Leader % groups.Length;
        ClockOffsetOf(machines[writer]) -= 600_000;

        var late = new CacheCommand(CacheOperation.Remove, "x") { Sequence = CacheCommand.SequenceAt(now - 1) };
        byte[] bytes = new byte[late.ValueOffset];
        late.Write(default, bytes);
        Assert.Equal(Outcome.Refused, (await groups[writer].ProposeAsync(bytes)).Outcome);
    }

    [SimulatedFact]
    public async Task The_first_write_after_a_start_outlasts_an_election()
    {
        await using var engines = await InMemoryCluster.StartAsync(2);
        var machine = new CacheMachine();
        Group group = await engines[1].OpenGroupAsync("cache", machine, GroupOptions.Raft());
        using var client = new CacheClient(group, machine, new() { Timeout = TimeSpan.FromMinutes(1) });
        Task<long> write = client.WriteAsync(new(CacheOperation.Set, "x"), default, default);
        await engines[2].OpenGroupAsync("cache", new CacheMachine(), GroupOptions.Raft());
        long time = await write;
        Assert.True(await SequenceOfAsync(machine) > CacheCommand.SequenceAt(time));
    }

    [SimulatedFact]
    public async Task Idle_time_does_not_lengthen_a_deadline_while_the_log_is_ahead_of_the_clock()
    {
        var options = new CacheOptions { Timeout = TimeSpan.FromMinutes(1) };
        await using var engines = await InMemoryCluster.StartAsync(1);
        (CacheMachine logged, CacheMachine ahead) = (new(), new());
        Group group = (await engines.OpenGroupAsync("cache", () => logged))[1];
        long time = Ambient.UtcNow.AddHours(1).ToUnixTimeMilliseconds();
        await SetTimeAsync(ahead, time);
        await UntilAsync(() => ahead.ExtrapolatedTime > time + 200);
        using var client = new CacheClient(group, ahead, options);
        await client.WriteAsync(new(CacheOperation.Remove, "x"), default, default);

        Assert.InRange(
            await SequenceOfAsync(logged), CacheCommand.SequenceAt(time), CacheCommand.SequenceAt(time + 60_000));
    }

    private static async Task<ulong> SequenceOfAsync(CacheMachine machine)
    {
        Dictionary<ulong, CacheWriter> writers = [];
        await CacheSnapshot.ReadAsync(await ReaderOfAsync(machine.Capture()), writers, new(), default);
        return writers.Values.Single().Sequence;
    }

    /// <summary>It is not replicated state. Changing that would stop the member at the next checkpoint.</summary>
    [UnsafeAccessor(UnsafeAccessorKind.Field, Name = "_clockOffset")]
    private static extern ref long ClockOffsetOf(CacheMachine machine);

    private static async Task SetTimeAsync(CacheMachine machine, long time) =>
        await machine.RestoreAsync(await ReaderOfAsync(new CacheSnapshot(time, [], [])), CancellationToken.None);

    private static async Task<PipeReader> ReaderOfAsync(ISnapshot snapshot)
    {
        var pipe = new Pipe();
        await snapshot.WriteAsync(pipe.Writer, CancellationToken.None);
        return pipe.Reader;
    }
}
