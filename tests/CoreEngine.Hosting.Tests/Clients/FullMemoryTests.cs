using System;
using System.Collections.Generic;
using System.IO;
using System.Text;
using System.Threading.Tasks;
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
        Assert.Equal("clear", (await lines.ProposeAsync("clear", session)).Reply);
    }

    [Replicated]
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

        protected override bool FreesMemory(string command) => command is "clear";

        protected override string Apply(string command, CommandContext context)
        {
            State = command is "clear" ? "" : State + command;
            return command;
        }
    }
}
