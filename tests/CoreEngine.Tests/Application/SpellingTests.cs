// Goal: strings become compact only where no replica, retry or proof can tell.
// Method: real engines on virtual time. A member at an older feature level stands for 0.6.0.
using System;
using System.Collections.Generic;
using System.Linq;
using System.Text;
using System.Text.Json.Nodes;
using System.Threading.Tasks;
using CoreEngine.Model;
using CoreEngine.Tests.HotStuff;
using Xunit;

namespace CoreEngine.Tests.Application;

public sealed partial class SpellingTests
{
    private const string Greeting = "\"Привет\" <a+b>";

    [SimulatedTheory]
    [InlineData(1)]
    [InlineData(500)]
    public async Task A_retry_matches_across_the_change_of_spelling(int repeats)
    {
        string text = string.Concat(Enumerable.Repeat(Greeting, repeats));
        await using var cluster = new SignedCluster
        {
            Machine = static () => new Diary(),
            ChangeGroup = static (_, _) => GroupOptions.Raft(),
            Options = static options => options.Replica == 4 ? options with { FeatureLevel = 7 } : options,
        };
        await cluster.StartAsync(1, 2, 3, 4);
        Assert.Equal(text, (await WriteAsync(cluster, 1, text, "before")).Reply);
        Assert.True((await WriteAsync(cluster, 4, text, "before")).Receipt.IsRepeat);

        cluster.Options = static options => options;
        await cluster.StopAsync(4);
        await cluster.StartAsync(4);
        await cluster.UntilAsync(() => cluster[2].As<Diary>().Machine.Rules.Secret is not null);
        Assert.Equal(text, (await WriteAsync(cluster, 2, text, "after")).Reply);
        Assert.Equal("former compact", await SpellingsAsync(cluster[2]));

        // The second replays the log, and the last proposes as a replica that has not seen the secret would.
        await cluster.StopAsync(3);
        await cluster.StartAsync(3);
        foreach ((uint replica, string key) in new[] { (2u, "before"), (3u, "before"), (3u, "after") })
        {
            CommandResult<string> retry = await WriteAsync(cluster, replica, text, key);
            Assert.Equal((true, text), (retry.Receipt.IsRepeat, retry.Reply));
            CommandResult<string> other = await WriteAsync(cluster, 2, text + "я", key);
            Assert.Equal(RefusalCode.RepeatDiffers, other.Receipt.Refusal.Code);
        }

        var former = new System.Buffers.ArrayBufferWriter<byte>();
        Diary.Methods.Write.Arguments.Serialize(new(text), former);
        Assert.True((await cluster[2].ProposeAsync(former.WrittenSpan, KeyOf("after"), new byte[65_536])).IsRepeat);
        Assert.Equal(2, (await cluster[3].As<Diary>().CountAsync()).Value);
        Assert.All(cluster.Replicas, replica => Assert.Empty(cluster[replica].Problems));
    }

    [SimulatedTheory]
    [InlineData(false)]
    [InlineData(true)]
    public async Task A_group_with_keys_signs_the_bytes_that_a_client_writes(bool isByzantine)
    {
        await using var cluster = new SignedCluster { Machine = static () => new Diary() };
        cluster.ChangeGroup = (id, options) => isByzantine ? options : GroupOptions.Raft(cluster.Keys(id));
        await cluster.StartAsync(1, 2, 3, 4);
        Assert.Equal(Greeting, (await WriteAsync(cluster, 1, Greeting, "signed")).Reply);

        Assert.NotNull(cluster[1].As<Diary>().Machine.Rules.Secret);
        Assert.Equal("former", await SpellingsAsync(cluster[1]));
    }

    [Fact]
    public void A_new_member_with_its_default_text_is_left_out()
    {
        var json = new System.Buffers.ArrayBufferWriter<byte>();
        Diary.Methods.Sign.BareArguments
            .Strict(new(Diary.Methods.Write.BareArguments.Shape, []) { Spelling = Typed.Spelling.Compact })
            .Serialize(new("я", Greeting), json);

        Assert.Equal("""{"Text":"я"}""", Encoding.UTF8.GetString(json.WrittenSpan));
    }

    [SimulatedTheory]
    [InlineData(typeof(Untitled), Greeting, null)]
    [InlineData(typeof(Untitled), "Пока", "$.Title has data")]
    [InlineData(typeof(MigratedUntitled), Greeting, null)]
    [InlineData(typeof(MigratedToBytes), "a+bc", "$.Title has a value of type String")]
    public async Task A_release_judges_a_row_by_its_text_and_not_its_spelling(Type release, string title, string? loss)
    {
        await using InMemoryCluster cluster = await InMemoryCluster.StartAsync(1);
        Group group = (await cluster.OpenGroupAsync("pages", static () => new Titled()))[1];
        _ = (await group.As<Titled>().PutAsync(title)).EnsureSuccess();
        Assert.True((await group.SnapshotAsync()).IsTaken);

        group = await (await cluster.RestartAsync(1))
            .OpenGroupAsync("pages", (IStateMachine)Activator.CreateInstance(release)!, GroupOptions.Raft());
        await Ambient.Delay(TimeSpan.FromSeconds(10));
        Assert.Equal(loss is null, group.Fault is null);
        Assert.Contains(loss ?? "", $"{group.Fault}");
    }

    private static IdempotencyKey KeyOf(string name) => IdempotencyKey.Of(name, TimeSpan.FromHours(1));

    private static Task<CommandResult<string>> WriteAsync(
        SignedCluster cluster, uint replica, string text, string key) => cluster.RetryAsync(
            () => cluster[replica].As<Diary>().WriteAsync(text, KeyOf(key)),
            static it => it.Status == CommandStatus.Applied || it.Receipt.Refusal.Code == RefusalCode.RepeatDiffers);

    private static async Task<string> SpellingsAsync(Group group) => string.Join(" ", await group
        .ReadFeedAsync(follow: false).Select(static it => Ascii.IsValid(it.Command.Span) ? "former" : "compact")
        .ToArrayAsync());

    internal sealed record TitledPage(int Number, string Title = Greeting);

    internal sealed record Page(int Number);

    internal sealed record BinaryPage(int Number, byte[] Title);

    [Replicated(Deterministic = true)]
    internal sealed partial class Diary
    {
        private readonly List<string> _lines = [];

        [Command]
        public string Write(string text)
        {
            _lines.Add(text);
            return text;
        }

        [Command]
        public string Sign(string text, string greeting = Greeting) => Write(greeting + text);

        [Query]
        public int Count() => _lines.Count;
    }

    [Replicated]
    internal sealed partial class Titled
    {
        private readonly Table<int, TitledPage> _pages = [];

        [Command]
        public void Put(string title) => _pages[1] = new(1, title);
    }

    [Replicated]
    internal sealed partial class Untitled
    {
        private readonly Table<int, Page> _pages = [];

        [Command]
        public void Put(string title) => _pages[1] = new(title.Length);
    }

    [Replicated]
    internal sealed partial class MigratedUntitled
    {
        private readonly Table<int, Page> _pages = [];

        protected override IReadOnlyList<Func<JsonNode?, JsonNode?>> StateMigrations => [MigrateEach("Pages", Keep)];

        private static JsonNode? Keep(JsonNode? page) => page;

        [Command]
        public void Put(string title) => _pages[1] = new(title.Length);
    }

    [Replicated]
    internal sealed partial class MigratedToBytes
    {
        private readonly Table<int, BinaryPage> _pages = [];

        protected override IReadOnlyList<Func<JsonNode?, JsonNode?>> StateMigrations => [MigrateEach("Pages", Keep)];

        private static JsonNode? Keep(JsonNode? page) => page;

        [Command]
        public void Put(string title) => _pages[1] = new(title.Length, []);
    }
}
