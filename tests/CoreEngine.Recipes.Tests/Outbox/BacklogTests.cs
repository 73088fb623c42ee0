using System;
using System.Buffers;
using System.IO;
using System.IO.Pipelines;
using System.Linq;
using System.Threading;
using System.Threading.Tasks;
using CoreEngine.Crypto;
using CoreEngine.Recipes.Encoding;
using CoreEngine.Recipes.Outbox;
using CoreEngine.Simulation;
using Xunit;
using static CoreEngine.Recipes.Tests.Outbox.OutboxCluster;

namespace CoreEngine.Recipes.Tests.Outbox;

public class BacklogTests
{
    private static readonly OutboxLimits Small = new() { MaxEffects = 4, HeadroomEffects = 1 };

    public static TheoryData<int, string> GoldenCommands => new()
    {
        { 0, "01010005060201010002000102000001017801" },
        { 1, "02010007010203" },
        { 2, "030100010100000000000000020000000000000003000000000000000400000000000000" },
        { 3, "04010203" },
        { 4, "05010203" },
    };

    private static ControlCommand[] Commands =>
    [
        new ControlCommand.Report(new(1, 0), 5, 6, [new(new(1, 1, 0), 2), new(new(1, 2, 0), 0, new("x", true))]),
        new ControlCommand.Rewind(new(1, 0), 7, new(1, 2, 3)),
        new ControlCommand.Attest(new(1, 0), [new(1, 2, 3, 4)]),
        new ControlCommand.Unpark(new(1, 2, 3), Discards: false),
        new ControlCommand.Unpark(new(1, 2, 3), Discards: true),
    ];

    [Theory]
    [MemberData(nameof(GoldenCommands))]
    public void A_command_keeps_its_bytes_and_no_prefix_of_them_parses(int index, string hex)
    {
        byte[] bytes = Commands[index].ToBytes();
        Assert.Equal("016F7574626F78" + hex, Convert.ToHexString(bytes));
        Assert.Equal(bytes, ControlCommand.Parse(bytes)!.ToBytes());
        Assert.All(Enumerable.Range(0, bytes.Length), n => Assert.Null(ControlCommand.Parse(bytes.AsSpan(0, n))));
    }

    [Fact]
    public void A_snapshot_and_an_application_command_keep_their_bytes()
    {
        var log = new LocalLog();
        log.Emit("a1", "b1");
        Assert.True(log.Apply(Commands[0]));
        byte[] snapshot = log.Backlog.ToBytes();
        var command = new ArrayBufferWriter<byte>();
        new CommandFormat<int>(new PlainJson<int>(), new()).Serialize(7, command);

        Assert.Equal(
            "01010300" + "01" + "01020001620262310101780100" + "020000000000" + "00000000000000" + "01"
            + "01010001610261310002",
            Convert.ToHexString(snapshot));
        Assert.Equal("016F7574626F7800A08D0680808020E8078080800237", Convert.ToHexString(command.WrittenSpan));
        Assert.Equal(log.Backlog.Digest, EffectBacklog.Parse(snapshot).Digest);
        Assert.All(
            Enumerable.Range(0, snapshot.Length),
            length => Assert.Throws<InvalidDataException>(() => EffectBacklog.Parse(snapshot.AsSpan(0, length))));
    }

    [Fact]
    public void A_decoded_command_is_written_back_with_its_own_limits()
    {
        var format = new CommandFormat<int>(new PlainJson<int>(), new());
        var proposed = new ArrayBufferWriter<byte>();
        new CommandFormat<int>(new PlainJson<int>(), Small).Serialize(7, proposed);

        Assert.All([proposed.WrittenSpan.ToArray(), Commands[0].ToBytes()], bytes =>
        {
            var again = new ArrayBufferWriter<byte>();
            format.Serialize(format.Deserialize(bytes), again);
            Assert.Equal(bytes, again.WrittenSpan.ToArray());
        });
    }

    [Fact]
    public void An_acknowledgement_from_another_term_or_before_a_rewind_is_ignored()
    {
        var log = new LocalLog();
        log.Emit("a1");
        var ack = new ControlCommand.Report(new(1, 0), 10, 100, [new(new(1, 1, 0), 1)]);
        Assert.False(log.Apply(ack with { Epoch = new(2, 0) }));
        Assert.True(log.Apply(ack));
        Assert.True(log.Apply(new ControlCommand.Rewind(new(1, 0), 0, default)));
        Assert.False(log.Apply(ack));
        Assert.Equal(1, log.Pending);
    }

    [SimulatedFact]
    public async Task A_refused_or_rejected_command_emits_nothing()
    {
        await using OutboxCluster cluster = await StartAsync(limits: Small);
        cluster.Dispatch(new DelegateSink(_ => new(DeliveryStatus.Unavailable)));

        CommandResult<int> rejected = await cluster.TrySendAsync(new("a", "reject"));
        Assert.Equal((CommandStatus.Rejected, OutboxRefusal.None), (rejected.Status, rejected.GetOutboxRefusal()));
        foreach (string garbage in (string[])["", "{}", "\u0001outbox", "\u0001outbox\u0001\u007f", "\u0001outbox\0"])
        {
            _ = await cluster.Groups[1].Group.ProposeAsync(System.Text.Encoding.UTF8.GetBytes(garbage));
        }

        Assert.Equal(0, (await cluster.UntilStatusAsync(_ => true)).PendingEffects);
    }

    [SimulatedFact]
    public async Task A_command_that_was_admitted_keeps_all_its_effects_and_the_next_one_is_refused_before_it_runs()
    {
        await using OutboxCluster cluster = await StartAsync(3, Small);
        cluster.Dispatch(new DelegateSink(_ => new(DeliveryStatus.Unavailable)));

        Assert.Equal(1, (await cluster.TrySendAsync(new(null, "no key"))).Reply);
        Assert.Equal(2, (await cluster.TrySendAsync(new("a", "beyond the limit", 6))).Reply);
        Assert.Equal(OutboxRefusal.BacklogFull, (await cluster.TrySendAsync(new("b", "x"))).GetOutboxRefusal());
        Assert.Equal(3, (await cluster.TrySendAsync(new("b", "undeclared"))).Reply);
        Assert.Equal(
            OutboxRefusal.BacklogFull, (await cluster.TrySendAsync(new("b", "undeclared"))).GetOutboxRefusal());

        Assert.Equal(["no key", "beyond the limit", "undeclared"], cluster.Groups[1].Machine.State);
        Assert.Equal(8, (await cluster.UntilStatusAsync(_ => true)).PendingEffects);
        Assert.Single((await cluster.Dispatchers[1].ListPendingAsync("")).Value!);
    }

    /// <summary>Entries from before the group's secret must replay as 0.6.0 applied them.</summary>
    [Theory]
    [InlineData("a", "more than twenty bytes", 1, OutboxRefusal.TooLarge)]
    [InlineData("b", "x", 4, OutboxRefusal.BacklogFull)]
    [InlineData(null, "x", 1, OutboxRefusal.MissingKey)]
    [InlineData("full", "unnamed", 1, OutboxRefusal.KeyFull)]
    public void Emit_rejects_only_until_the_group_has_a_secret(string? key, string text, int copies, OutboxRefusal old)
    {
        OutboxLimits limits = Small with { MaxBytes = 20, HeadroomBytes = 1, MaxKeyPercent = 25 };
        var mailer = new Mailer { Rules = new(IsStrict: true, 0, false) };
        EffectBacklog backlog = ((IOutboxMachine)mailer).Backlog;
        _ = mailer.Run(new("full", "first"), limits);

        var rejection = Assert.Throws<CommandRejectedException>(() => mailer.Run(new(key, text, copies), limits));
        Assert.StartsWith($"Outbox {old}", rejection.Message, StringComparison.Ordinal);
        Assert.Equal((2, 1), (mailer.State.Count, backlog.Read((pending, _) => pending.Count)));

        mailer.Rules = mailer.Rules with { Secret = new byte[32] };
        Assert.Equal(3, mailer.Run(new(key, text, copies), limits));
        Assert.Equal(1 + copies, backlog.Read((pending, _) => pending.Count));
    }

    [Fact]
    public void A_command_that_emits_more_than_any_backlog_takes_is_a_fault_and_no_rejection()
    {
        var mailer = new Mailer { Rules = new(IsStrict: true, 0, false) { Secret = new byte[32] } };
        var error = Assert.Throws<InvalidOperationException>(() => mailer.Run(new("a", "huge"), new()));
        Assert.Contains("several commands", error.Message, StringComparison.Ordinal);
    }

    [SimulatedFact]
    public async Task A_refusal_beyond_the_headroom_restores_an_immutable_state()
    {
        await using InMemoryCluster cluster = await InMemoryCluster.StartAsync(replicas: 1);
        IGroup<Counter> group = (await cluster.OpenGroupAsync("counter", () => new Counter()))[1].As<Counter>();
        _ = await group.Group.WaitForLeadershipAsync();

        Assert.Equal(2, (await group.ProposeAsync(2)).Reply);
        Assert.Equal(OutboxRefusal.BacklogFull, (await group.ProposeAsync(3)).GetOutboxRefusal());
        Assert.Equal(4, (await group.ProposeAsync(2)).Reply);
    }

    [SimulatedFact]
    public async Task A_restart_with_other_limits_restores_the_same_backlog()
    {
        await using OutboxCluster cluster = await StartAsync(limits: Small);
        cluster.Dispatch(new DelegateSink(_ => new(DeliveryStatus.Rejected, "No.")));
        await cluster.SendAsync("a1", "a2");
        string id = (await cluster.ParkedAsync(1))[0].Id;
        Assert.True((await cluster.Groups[1].Group.SnapshotAsync()).IsTaken);
        await cluster.SendAsync("a3", "a4");
        Assert.Equal(OutboxRefusal.BacklogFull, (await cluster.TrySendAsync(new("a", "a5"))).GetOutboxRefusal());

        _ = await cluster.Engines.RestartAsync(1);
        await cluster.OpenAsync(1);
        cluster.Dispatch(new DelegateSink(_ => DeliveryResult.Applied));

        ParkedEffect parked = (await cluster.ParkedAsync(1))[0];
        Assert.Equal((id, "No."), (parked.Id, parked.Reason));
        Assert.Equal(["a1", "a2", "a3", "a4"], cluster.Groups[1].Machine.State);
        Assert.Equal(4, (await cluster.UntilStatusAsync(_ => true)).PendingEffects);
    }

    [SimulatedFact]
    public async Task A_dispatcher_refuses_what_it_cannot_serve()
    {
        await using OutboxCluster cluster = await StartAsync();
        var sink = new DelegateSink(_ => DeliveryResult.Applied);
        Assert.Throws<ArgumentOutOfRangeException>(() => cluster.Dispatch(sink, new() { MaxAttempts = 0 }));
        Assert.Throws<ArgumentException>(() => cluster.Dispatch(new DelegateSink(_ => default) { MaxBatchSize = 0 }));
        Assert.Throws<ArgumentException>(() => new Mailer(new() { MaxEffects = 10 }));
        cluster.Dispatch(sink);
        Assert.Throws<InvalidOperationException>(() => cluster.Dispatch(sink));

        await using OutboxCluster byzantine = await StartAsync(options: _ =>
            GroupOptions.HotStuff(Ed25519Keys.Generate(1)[0], new() { AllowUnauthenticatedPeers = true }));
        Assert.Throws<NotSupportedException>(() => byzantine.Dispatch(sink));
    }

    [SimulatedFact]
    public async Task A_caller_cannot_propose_a_command_of_the_outbox()
    {
        await using InMemoryCluster cluster = await InMemoryCluster.StartAsync(1);
        Group group = await cluster[1].OpenGroupAsync("mail", new RawMailer(), GroupOptions.Raft());
        byte[] discard = new ControlCommand.Unpark(new(1, 2, 0), Discards: true).ToBytes();
        await using Session session = await group.OpenSessionAsync();
        Receipt[] receipts =
        [
            await group.ProposeAsync(discard),
            await group.ProposeAsync(discard, Model.Durability.QuorumDurable),
            await group.ProposeAsync(discard, IdempotencyKey.Of("k", TimeSpan.FromMinutes(1))),
            await session.ProposeAsync(discard),
        ];
        Assert.All(receipts, static it => Assert.Equal(Model.Outcome.Refused, it.Outcome));
        Assert.False(group.TryPropose(discard, out _, out Model.Refusal refusal));
        Assert.Contains("outbox", refusal.Statement, StringComparison.Ordinal);
        Assert.Equal(Model.Outcome.Committed, (await session.ProposeAsync("\u0001out"u8)).Outcome);
    }

    /// <summary>Commands guess terms and positions, so some control commands apply and the rest are stale.</summary>
    [Fact]
    public void A_raw_state_machine_stays_equal_on_all_replicas_under_faults()
    {
        var simulation = new MachineSimulation<RawMailer>
        {
            Machine = () => new OpenMailer(),
            Command = random =>
            {
                var epoch = new DispatcherEpoch((ulong)random.Between(1, 3), (ulong)random.Between(0, 2));
                var at = new EffectPosition(epoch.Term, (ulong)random.Between(1, 40), 0);
                Parking? parking = random.Between(0, 3) == 0 ? new("x", false) : null;
                return random.Between(0, 20) switch
                {
                    < 8 => [(byte)random.Between(0, 4)],
                    < 17 => new ControlCommand.Report(epoch, 3, 99, [new(at, (long)at.Index, parking)]).ToBytes(),
                    < 19 => new ControlCommand.Unpark(at, parking is null).ToBytes(),
                    _ => new ControlCommand.Rewind(epoch, (long)at.Index, at).ToBytes(),
                };
            },
            Invariant = machine => EffectBacklog.Parse(machine.Backlog.ToBytes()).Digest == machine.StateDigest
                ? null : "a snapshot changes the digest",
            Seeds = 2,
        };
        SimulationReport report = simulation.Run();
        Assert.True(report.IsSound, report.ToString());
    }

    private sealed class Counter() : OutboxStateMachine<int, int, int>(
        0, new PlainJson<int>(), new PlainJson<int>(), new PlainJson<int>(), Small)
    {
        protected override int Apply(int command, CommandContext context)
        {
            for (int i = 0; i < command; i++)
            {
                Emit("a", $"{++State}");
            }

            return State;
        }
    }

    [SimulatedFact]
    public async Task A_raw_outbox_without_keys_reaches_the_level_for_accepting_a_loss()
    {
        await using InMemoryCluster engines = await InMemoryCluster.StartAsync(1);
        Group group = await engines[1].OpenGroupAsync("mail", new RawMailer(), GroupOptions.Raft());
        TaskCompletionSource<string> id = new(TaskCreationOptions.RunContinuationsAsynchronously);
        var sink = new DelegateSink(effect =>
        {
            _ = id.TrySetResult(effect.Certificate.Id);
            return DeliveryResult.Applied;
        });
        await using var outbox = new OutboxDispatcher(engines[1], group, sink, Fast);
        _ = (await group.ProposeAsync("a"u8)).EnsureSuccess();

        // There is no such loss, but only a group at that level can say so.
        Assert.Equal(CommandStatus.Refused, (await outbox.AcceptLossAsync(await id.Task)).Status);
        await UntilAsync(async () => (await outbox.AcceptLossAsync(await id.Task)).Status == CommandStatus.Rejected);
    }

    /// <summary>Lets a test propose the outbox's commands.</summary>
    private sealed class OpenMailer : RawMailer, IStateMachine
    {
        Func<ReadOnlySpan<byte>, bool>? IStateMachine.ReservedCommands => null;
    }

    private class RawMailer : IOutboxMachine
    {
        public EffectBacklog Backlog { get; private set; } = new();

        public bool InlineSafe => true;

        public ulong StateDigest => Backlog.Digest;

        public void Apply(in CommittedBatch batch, ref ReplyWriter replies)
        {
            foreach (CommittedEntry entry in batch)
            {
                if (!Backlog.TryApply(entry, ref replies))
                {
                    var effect = new Effect($"{entry.Command[0]}\uD800", entry.Command.ToArray());
                    _ = Backlog.Emit(new(entry.Index, entry.Term, entry.Stamp), new() { MaxEffects = 20 }, effect);
                }
            }
        }

        public ISnapshot Capture() => new BytesSnapshot(Backlog.ToBytes());

        public async ValueTask RestoreAsync(PipeReader reader, CancellationToken cancellationToken) =>
            Backlog = EffectBacklog.Parse((await BytesSnapshot.ReadAsync(reader, cancellationToken)).Span);
    }
}
