using System;
using System.Collections.Generic;
using System.IO;
using System.Text;
using System.Threading.Tasks;
using CoreEngine.Context;
using CoreEngine.Model;
using CoreEngine.Recipes.Outbox;
using CoreEngine.Typed;
using Xunit;
using static CoreEngine.Hosting.Tests.Clients.ClientSite;

namespace CoreEngine.Hosting.Tests.Clients;

/// <summary>Goal: a full replica stops every typed command that can add data, and no other. Method: a budget of one
/// byte is always full, whatever other tests do to the heap.</summary>
public sealed partial class FullMemoryTests
{
    [Fact]
    public async Task A_full_member_stops_additions_through_every_replica_and_client()
    {
        await using var site = new ClientSite(2, static it => it.AddGroup<Notes>("notes"));
        await site.Hosts.StartAllAsync();
        Assert.Equal("kept", (await site.Hosts.Group<Notes>().AppendAsync("k", "kept")).Reply);
        await site.Hosts.StopAsync(2);
        await site.Hosts.StartWithAsync(2, new() { ["MemoryBudgetBytes"] = "1" });
        await site.LaunchClientAsync(A);

        foreach (int id in (int[])[2, 1, A])
        {
            IGroup<Notes> notes = site.Hosts.Group<Notes>(id);
            CommandResult<string> refused = default;
            await Polling.UntilAsync(async () =>
                (refused = await notes.AppendAsync("other", "x")).Receipt.Refusal.Code == RefusalCode.MemoryFull);
            Assert.Equal((CommandStatus.Refused, 2UL), (refused.Status, refused.Receipt.Refusal.First));
            Assert.Contains("[Command(FreesMemory = true)]", refused.Error, StringComparison.Ordinal);
            await Polling.UntilAsync(async () => (await notes.FindAsync("k")).ValueOrDefault() == "kept");
        }

        _ = await site.Get<Engine>(2).BackupAsync(Stream.Null);
        await Polling.UntilAsync(async () =>
            (await site.Hosts.Group<Notes>(A).ClearAsync()).Status == CommandStatus.Applied);
        Assert.Null((await site.Hosts.Group<Notes>(2).FindAsync("k")).Value);
    }

    [Fact]
    public async Task Marked_commands_and_alarms_pass_in_every_kind_of_typed_state()
    {
        await using InMemoryCluster cluster =
            await InMemoryCluster.StartAsync(1, static options => options with { MemoryBudgetBytes = 1 });
        IGroup<Mailbox> box = (await cluster.OpenGroupAsync("box", static () => new Mailbox()))[1].As<Mailbox>();
        Assert.Equal(RefusalCode.MemoryFull, (await box.SendAsync("a")).Receipt.Refusal.Code);
        Assert.Equal(CommandStatus.Applied, (await box.ArchiveAsync()).Status);
        await Polling.UntilAsync(async () => (await box.AllAsync()).ValueOrDefault() is ["expired"]);

        GroupOptions second = GroupOptions.Raft() with { Group = 2 };
        IGroup<Lines> lines = (await cluster.OpenGroupAsync("lines", static () => new Lines(), second))[1].As<Lines>();
        Session session = await lines.Group.OpenSessionAsync();
        Assert.Equal(RefusalCode.MemoryFull, (await lines.ProposeAsync("a")).Receipt.Refusal.Code);
        Assert.Equal(RefusalCode.MemoryFull, (await lines.ProposeAsync("a", CallTests.NewKey())).Receipt.Refusal.Code);
        Assert.Equal(RefusalCode.MemoryFull, (await lines.ProposeAsync("a", session)).Receipt.Refusal.Code);
        Assert.Contains("overrides FreesMemory", (await lines.ProposeAsync("a")).Error, StringComparison.Ordinal);
        Assert.Equal("clear", (await lines.ProposeAsync("clear", session)).Reply);
    }

    /// <summary>The heap is far below this budget, so only reservations can fill it.</summary>
    [Fact]
    public async Task A_large_command_counts_against_later_ones_until_it_is_applied()
    {
        await using InMemoryCluster cluster =
            await InMemoryCluster.StartAsync(1, static options => options with { MemoryBudgetBytes = 8L << 30 });
        var machine = new Lines();
        IGroup<Lines> lines = (await cluster.OpenGroupAsync("lines", () => machine))[1].As<Lines>();
        HeapBudget budget = lines.Group.Runtime.Context.EngineOptions.Budget!;
        List<long> reserved = [];
        machine.OnApply = () => reserved.Add(budget.InFlightBytes);
        string large = new('x', 300_000);
        (await lines.ProposeAsync("small")).EnsureSuccess();
        _ = await lines.ProposeAsync(large);
        Assert.Equal([0, 2 * large.Length], reserved);
        Assert.Equal(0, budget.InFlightBytes);

        _ = budget.Admit(budget.Bytes);
        CommandResult<string> refused = await lines.ProposeAsync(large);
        Assert.Equal(RefusalCode.MemoryFull, refused.Receipt.Refusal.Code);
        Assert.Contains("in flight account for 100%", refused.Error, StringComparison.Ordinal);
        (await lines.ProposeAsync("clear")).EnsureSuccess();
        budget.Release(budget.Bytes, mayBeApplied: false);

        ValueTask<CommandResult<string>> unawaited = lines.ProposeAsync(large);
        await Polling.UntilAsync(() => Task.FromResult(budget.InFlightBytes == 0));
        Assert.Equal(Outcome.Committed, (await unawaited).Receipt.Outcome);
    }

    [Replicated(Deterministic = true)]
    internal sealed partial class Mailbox : ReplicatedOutbox
    {
        private readonly List<string> _letters = [];
        private DateTimeOffset? _due;

        [Command]
        public void Send(string letter) => _letters.Add(letter);

        [Command(FreesMemory = true)]
        public void Archive(CommandContext context)
        {
            Emit("archive", string.Concat(_letters));
            _letters.Clear();
            _due = context.Time;
        }

        [Query]
        public string[] All() => [.. _letters];

        [Alarm(nameof(_due))]
        private void Expire()
        {
            _letters.Add("expired");
            _due = null;
        }
    }

    private sealed class Lines() : StateMachine<string, string, string>("", Text, Text, Text)
    {
        private static ISerializer<string> Text { get; } = new FunctionFormat<string>(
            static (text, writer) => Encoding.UTF8.GetBytes(text, writer), Encoding.UTF8.GetString);

        internal Action? OnApply { get; set; }

        protected override bool FreesMemory(string command) => command is "clear";

        protected override string Apply(string command, CommandContext context)
        {
            OnApply?.Invoke();
            State = command is "clear" ? "" : State + command;
            return command;
        }
    }
}
