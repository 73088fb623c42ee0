using System.Buffers;
using System.Collections.Generic;
using System.Text;
using System.Text.Json.Serialization;
using System.Threading.Tasks;
using CoreEngine.Typed;
using Xunit;

namespace CoreEngine.Tests.Application;

public sealed partial class RecursiveReplyTests
{
    [Fact]
    public void A_nested_zero_or_null_is_not_replaced_by_its_initializer()
    {
        var bytes = new ArrayBufferWriter<byte>();
        Replies<Node>().Serialize(new() { Children = [new() { Tries = 0 }, new() { Label = null }] }, bytes);

        List<Node> read = Replies<Node>().Deserialize(bytes.WrittenSpan).Children!;

        Assert.Equal([(0, "new"), (3, null)], read.ConvertAll(static node => (node.Tries, node.Label)));
        const string Released = """{"Tries":3,"Label":"new","Children":[{"Label":"new"},{"Tries":3}]}""";
        Assert.Equal(Released, Encoding.UTF8.GetString(bytes.WrittenSpan));
    }

    [Fact]
    public void A_nested_zero_is_not_replaced_by_a_default_argument()
    {
        var bytes = new ArrayBufferWriter<byte>();
        Replies<Folder>().Serialize(new(new() { ["ü"] = new([], 0), ["a"] = new([]) }), bytes);

        Dictionary<string, Folder> read = Replies<Folder>().Deserialize(bytes.WrittenSpan).Folders;

        Assert.Equal((0, 5), (read["ü"].Quota, read["a"].Quota));
    }

    [Fact]
    public void A_member_that_the_writing_release_lacks_keeps_its_initializer()
    {
        Node read = Replies<Node>().Deserialize("""{"Tries":1,"Children":[{"Tries":2}]}"""u8);

        Assert.Equal(("new", "new"), (read.Label, read.Children![0].Label));
    }

    [Fact]
    public void A_member_of_only_the_leaves_keeps_its_initializer_if_none_has_it()
    {
        Node read = Replies<Node>().Deserialize("""{"Tries":1,"Label":"a","Children":[{"Leaf":{}}]}"""u8);

        Assert.Equal((0, "kg"), (read.Children![0].Tries, read.Children[0].Leaf!.Unit));
    }

    [SimulatedFact]
    public async Task A_group_without_keys_keeps_a_null_that_every_leaf_has()
    {
        await using InMemoryCluster cluster = await InMemoryCluster.StartAsync(1);
        Group group = await cluster[1].OpenGroupAsync("trees", new Echo(), GroupOptions.Raft());
        await group.WaitForLeadershipAsync();

        CommandResult<Node> result =
            await group.As<Echo>().ProposeAsync(new Node { Children = [new() { Leaf = new(null) }] });

        Assert.Equal(new Leaf(null), result.Reply.Children![0].Leaf);
    }

    private static ISerializer<T> Replies<T>() =>
        new JsonFormat<T>(TreeJson.Default).ForReplies(static () => new() { IsStrict = true, SortsReplies = true });

    internal sealed record Folder(Dictionary<string, Folder> Folders, int Quota = 5);

    internal sealed record Leaf(string? Unit = "kg");

    internal sealed class Node
    {
        public int Tries { get; set; } = 3;

        public string? Label { get; set; } = "new";

        public List<Node>? Children { get; set; }

        public Leaf? Leaf { get; set; }
    }

    private sealed class Echo() : StateMachine<int, Node, Node>(0, TreeJson.Default)
    {
        protected override Node Apply(Node command, CommandContext context) => command;
    }

    [JsonSourceGenerationOptions(DefaultIgnoreCondition = JsonIgnoreCondition.WhenWritingDefault)]
    [JsonSerializable(typeof(Node))]
    [JsonSerializable(typeof(Folder))]
    private sealed partial class TreeJson : JsonSerializerContext;
}
