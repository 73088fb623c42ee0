using System;
using System.Collections.Generic;
using System.IO;
using System.IO.Pipelines;
using System.Text;
using System.Text.Json;
using System.Threading.Tasks;
using CoreEngine.Generated;
using CoreEngine.Typed;
using CoreEngine.Typed.Codecs;
using Xunit;
using static CoreEngine.Hosting.Tests.Replicated.RoundTripTests;

namespace CoreEngine.Hosting.Tests.Replicated;

/// <summary>Goal: a class that stands for an enum comes back as the same static instance. Method: pass such instances
/// through each use, and read JSON that other releases wrote.</summary>
public sealed partial class InstanceTests
{
    private const string FormerJson = """Plan":{"Name":"paid","Cents":900},"Color":{"Code":"r"}""";

    private static readonly Choice Chosen = new(Plan.Paid, Color.Red, Phase.Closed, Fee.Double);

    [Fact]
    public async Task Instances_come_back_as_themselves_in_every_use()
    {
        (Tenants tenants, Tenants restored) = (new(), new());
        _ = tenants.Choose(tenants.Choose(Chosen) with { });
        await RestoreAsync(tenants, restored);

        Assert.Equal([Chosen, Chosen], restored.All());
        Assert.Equal([Chosen, Chosen], Tenants.Methods.All.Query(tenants, default));
        Assert.Equal(Chosen, Copy(Tenants.Methods.Choose.Arguments, new(Chosen)).Choice);
        Assert.Equal(Chosen, Copy(Tenants.Methods.Choose.Result, Chosen));
        Assert.Equal(2, restored.CountOf(Plan.Paid));
    }

    [Fact]
    public void A_reply_has_the_fields_for_clients_of_0_6_0() => Assert.Equal(
        """{"Plan":{"Name":"paid","Cents":900,"$instance":"Paid"},"Color":{"Code":"r","$instance":"Red"}"""
        + ""","Phase":{"$instance":"Done"},"Fee":"Double"}""",
        Encoding.UTF8.GetString(Write(Tenants.Methods.Choose.Result, Chosen)));

    [Fact]
    public void Fields_are_an_instance_only_if_all_are_equal()
    {
        static Choice Read(string plan, string color = "r") => Tenants.Methods.Choose.Result.Deserialize(
            Encoding.UTF8.GetBytes($$"""{"Plan":{{plan}},"Color":{"Code":"{{color}}"},"Phase":"Open","Fee":"None"}"""));
        static string Refusal(string plan) => Assert.Throws<JsonException>(() => Read(plan)).Message;

        Assert.Same(Plan.Paid, Read("""{"Cents":900,"Name":"paid"}""").Plan);
        Assert.Same(Plan.Paid, Read("""{"Cents":5,"Name":"free","$instance":"Paid"}""").Plan);
        Assert.Same(Color.Red, Read("\"Free\"").Color);
        Assert.Equal("x", Read("\"Free\"", "x").Color.Code);
        Assert.Matches("Choice.Plan .* do not identify", Refusal("""{"Cents":500,"Name":"paid"}"""));
        Assert.Matches("Choice.Plan .* no static instance 'Lost'", Refusal("\"Lost\""));
    }

    [Fact]
    public async Task An_object_with_the_fields_of_an_instance_stays_another_object()
    {
        Choice twin = Chosen with { Color = new("r") };
        (Tenants tenants, Tenants restored) = (new(), new());
        await RestoreAsync(With(tenants, twin), restored);
        Choice[] copies =
        [
            restored.All()[0], Copy(Tenants.Methods.Choose.Arguments, new(twin)).Choice,
            Copy(Tenants.Methods.Choose.Result, twin), Tenants.Methods.All.Query(tenants, default)[0],
        ];

        Assert.All(copies, static it => Assert.True(it.Color != Color.Red && it.Color.Code is "r"));
    }

    [Fact]
    public async Task A_state_has_the_fields_until_the_group_has_its_secret_and_then_one_hash()
    {
        (Tenants tenants, Tenants restored) = (With(With(new(), Chosen), Chosen with { Color = new("r") }), new());
        ((IReleasedMachine)tenants).Rules = new() { IsStrict = true };
        using var snapshot = new MemoryStream();
        await ((IStateMachine)tenants).Capture()!.WriteAsync(PipeWriter.Create(snapshot), default);
        await ((IStateMachine)restored).RestoreAsync(PipeReader.Create(new(snapshot.ToArray())), default);

        Assert.Contains(FormerJson, Encoding.UTF8.GetString(snapshot.ToArray()), StringComparison.Ordinal);
        Assert.Equal([Chosen, Chosen], restored.All());
        ((IReleasedMachine)tenants).Rules = ((IReleasedMachine)restored).Rules =
            new() { IsStrict = true, Secret = new byte[32] };
        Assert.Equal(HashOf(tenants), HashOf(restored));
    }

    [Fact]
    public void A_command_has_only_names_that_every_replica_knows()
    {
        var format = (ICommandFormat<Invocation>)ReplicatedModel.Of(new Tenants())!.Commands;
        string Send(byte[] peer) => Encoding.UTF8.GetString(
            Write(format.Strict(new([], [(2, peer)])), Tenants.Methods.Pick.Bind(new(Plan.Paid, Color.Red))));
        Shape earlier = Shape.Parse(format.Shape)!;
        earlier.Cases["Pick"].Members["Plan"].Shape.Instances = ["Free"];

        Assert.Contains(""","Plan":"Paid","Color":"Red"}""", Send(format.Shape), StringComparison.Ordinal);
        Assert.Contains(FormerJson, Send(earlier.ToBytes(hasComparers: false)), StringComparison.Ordinal);
        Assert.Matches("value Paid of", Assert.Throws<CommandRefusedException>(() => Send(earlier.ToBytes())).Message);
    }

    private static Tenants With(Tenants tenants, Choice choice)
    {
        _ = tenants.Choose(choice);
        return tenants;
    }

    internal sealed class Plan
    {
        internal static readonly Plan Free = new("free", 0), Paid = new("paid", 900);

        private Plan(string name, int cents) => (Name, Cents) = (name, cents);

        internal string Name { get; }

        internal int Cents { get; }
    }

    internal sealed class Color(string code)
    {
        internal static Color Red { get; } = new("r");

        internal string Code { get; } = code;
    }

    internal sealed class Phase
    {
        internal static readonly Phase Open = new();

        [StoredAs("Done")]
        internal static readonly Phase Closed = new();
    }

    internal sealed class Fee
    {
        internal static readonly Fee None = new(static it => it), Double = new(static it => it * 2);

        private Fee(Func<int, int> apply) => Apply = apply;

        internal Func<int, int> Apply { get; }
    }

    internal sealed record Choice(Plan Plan, Color Color, Phase Phase, Fee Fee);

    [Replicated(Deterministic = true)]
    internal sealed partial class Tenants
    {
        private readonly List<Choice> _choices = [];
        private readonly Dictionary<Plan, int> _counts = [];

        [Command]
        public Choice Choose(Choice choice)
        {
            _choices.Add(choice);
            _counts[choice.Plan] = CountOf(choice.Plan) + 1;
            return choice;
        }

        [Command]
        public void Pick(Plan plan, Color color) => Choose(Chosen with { Plan = plan, Color = color });

        [Query]
        public int CountOf(Plan plan) => plan == Plan.Free ? 0 : _counts.GetValueOrDefault(plan);

        [Query]
        public List<Choice> All() => _choices;
    }
}
