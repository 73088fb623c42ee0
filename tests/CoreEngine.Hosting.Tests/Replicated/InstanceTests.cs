using System;
using System.Collections.Generic;
using System.Text;
using System.Text.Json;
using System.Threading.Tasks;
using Xunit;
using static CoreEngine.Hosting.Tests.Replicated.RoundTripTests;

namespace CoreEngine.Hosting.Tests.Replicated;

/// <summary>Goal: a class that stands for an enum comes back as the same static instance. Method: pass such instances
/// through each use, and read JSON that other releases wrote.</summary>
public sealed partial class InstanceTests
{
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
    public void The_json_has_the_fields_unless_they_cannot_identify_the_instance() => Assert.Equal(
        """{"Plan":{"Name":"paid","Cents":900},"Color":{"Code":"r"},"Phase":"Done","Fee":"Double"}""",
        Encoding.UTF8.GetString(Write(Tenants.Methods.Choose.Result, Chosen)));

    [Fact]
    public void An_instance_of_another_release_is_found_by_its_name_or_keeps_its_fields()
    {
        static Choice Read(string plan, string phase = "Open") => Tenants.Methods.Choose.Result.Deserialize(
            Encoding.UTF8.GetBytes($$"""{"Plan":{{plan}},"Color":{"Code":"x"},"Phase":"{{phase}}","Fee":"None"}"""));

        Assert.Same(Plan.Paid, Read("""{"Cents":500,"Name":"paid"}""").Plan);
        Assert.Equal(7, Read("""{"Name":"trial","Cents":7}""").Plan.Cents);
        Assert.Equal("x", Read("\"Free\"").Color.Code);
        Assert.Matches("no value 'Lost'", Assert.Throws<JsonException>(() => Read("\"Free\"", "Lost")).Message);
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

    [Replicated]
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

        [Query]
        public int CountOf(Plan plan) => plan == Plan.Free ? 0 : _counts.GetValueOrDefault(plan);

        [Query]
        public List<Choice> All() => _choices;
    }
}
