// Goal: a command arrives whole on every release, or is refused. Method: two methods stand for two releases of one.
using System.Buffers;
using System.Collections.Generic;
using System.Linq;
using System.Text;
using CoreEngine.Generated;
using CoreEngine.Model;
using CoreEngine.Typed;
using Xunit;
using static CoreEngine.Tests.Application.CommandFitTests.Versions.Methods;

namespace CoreEngine.Tests.Application;

public sealed partial class CommandFitTests
{
    internal enum Pace
    {
        Slow,
    }

    internal enum Pace2
    {
        Slow,
        Fast,
    }

    [Fact]
    public void Equal_shapes_leave_the_bytes_as_they_are()
    {
        Assert.Equal(ShapeOf(Sale), ShapeOf(RenamedSale));
        Assert.Equal(Write(Sale2.BareArguments, new(5, "é+", 1)), Write(For(Sale2, Sale2), new(5, "é+", 1)));
    }

    [Fact]
    public void An_unused_new_member_is_left_out_and_a_used_one_is_refused()
    {
        Assert.Equal("""{"Price":5}""", Write(For(Sale2, Sale), new(5, null, 1)));
        Assert.Equal(new(5, null, 1), For(Sale2, Sale).Deserialize("""{"Price":5}"""u8));
        AssertNotDeployed(For(Sale2, Sale), new(5, "gift", 1), "Note");
        AssertNotDeployed(For(Sale2, Sale), new(5, null, 0), "Count");
    }

    [Fact]
    public void The_baseline_keeps_bytes_equal_after_the_upgrade()
    {
        var upgraded = Sale2.BareArguments.Strict(new(ShapeOf(Sale), []));
        var reordered = Reordered.BareArguments.Strict(new(ShapeOf(Sale2), []));

        Assert.Equal("""{"Price":5}""", Write(upgraded, new(5, null, 1)));
        Assert.Equal("""{"Price":5,"Note":"a"}""", Write(upgraded, new(5, "a", 1)));
        Assert.Equal(Write(Sale2.BareArguments, new(5, "a", 1)), Write(reordered, new(1, "a", 5)));
    }

    [Fact]
    public void Kinds_and_values_that_a_replica_lacks_are_refused()
    {
        Assert.Equal(
            """{"Step":{"$type":"Go","Pace":"Slow","Far":7}}""", Write(For(Walk2, Walk), new(new Go2(Pace2.Slow, 7))));
        AssertNotDeployed(For(Walk2, Walk), new(new Stop()), "Stop");
        AssertNotDeployed(For(Walk2, Walk), new(new Go2(Pace2.Fast, 7)), "Fast");
        AssertNotDeployed(For(Walk2, Walk), new(new Go2(Pace2.Slow, long.MaxValue)), "Far");
        AssertNotDeployed(For(Sale, Signed), new(5), "Signer");
    }

    [Fact]
    public void A_changed_default_is_written_out() => Assert.Equal(
        """{"Price":5,"Count":1}""",
        Write(Sale2.BareArguments.Strict(new(ShapeOf(Sale), [(2, ShapeOf(Sale3))])), new(5, null, 1)));

    [Fact]
    public void A_truncated_shape_restricts_nothing()
    {
        byte[] shape = ShapeOf(Sale);

        Assert.All(Enumerable.Range(0, shape.Length), length => Assert.Equal(
            Write(Sale2.BareArguments, new(5, "a", 1)),
            Write(Sale2.BareArguments.Strict(new(shape[..length], [(2, shape[..length])])), new(5, "a", 1))));
    }

    [Fact]
    public void A_reply_may_have_members_of_a_later_release() => Assert.Equal(
        ["a"], Tags.Result.Deserialize("""{"List":["a"],"Map":null,"Set":null,"New":{"A":1}}"""u8).List);

    [Fact]
    public void A_signed_reply_sorts_its_hash_tables_and_no_list()
    {
        var replies = (IJsonFormat<Tagged>)Tags.Result;

        Assert.Equal(
            """{"List":["b","a"],"Map":{"a":2,"b":1},"Set":["a","b"]}""",
            Write(
                replies.ForReplies(static () => new() { IsStrict = true, SortsReplies = true }),
                new(["b", "a"], new() { ["b"] = 1, ["a"] = 2 }, ["b", "a"])));
    }

    private static byte[] ShapeOf<T>(ReplicatedMethod<T, long> method)
        where T : struct => method.BareArguments.Shape;

    private static ISerializer<T> For<T, TPeer>(ReplicatedMethod<T, long> own, ReplicatedMethod<TPeer, long> peer)
        where T : struct
        where TPeer : struct => own.BareArguments.Strict(new(ShapeOf(peer), [(1, ShapeOf(own)), (2, ShapeOf(peer))]));

    private static string Write<T>(ISerializer<T> format, T value)
    {
        var bytes = new ArrayBufferWriter<byte>();
        format.Serialize(value, bytes);
        return Encoding.UTF8.GetString(bytes.WrittenSpan);
    }

    private static void AssertNotDeployed<T>(ISerializer<T> format, T command, string name)
    {
        var error = Assert.Throws<CommandRefusedException>(() => Write(format, command));
        Assert.Equal(new Refusal(RefusalCode.NotDeployed, 2), error.Refusal);
        Assert.Matches(name, error.Message);
    }

    internal abstract record Step;

    internal sealed record Go(Pace Pace, int Far) : Step;

    internal abstract record Step2;

    [StoredAs("Go")]
    internal sealed record Go2(Pace2 Pace, long Far) : Step2;

    internal sealed record Stop : Step2;

    internal sealed record Tagged(List<string> List, Dictionary<string, int>? Map, HashSet<string>? Set);

    [Replicated(Deterministic = true)]
    internal sealed partial class Versions
    {
        [Command]
        public long Sale(long price) => price;

        [Command]
        public long RenamedSale([StoredAs("Price")] long cost) => cost;

        [Command]
        public long Signed(long price, string signer) => price;

        [Command]
        public long Sale2(long price, string? note = null, int count = 1) => price;

        [Command]
        public long Sale3(long price, string? note = null, int count = 2) => price;

        [Command]
        public long Reordered(int count, string? note, long price) => price;

        [Command]
        public long Walk(Step step) => 0;

        [Command]
        public long Walk2(Step2 step) => 0;

        [Command]
        public Tagged Tags() => new([], null, null);
    }
}
