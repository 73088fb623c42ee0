using System;
using System.Collections.Generic;
using System.Text.Json.Serialization;

namespace CoreEngine.Hosting.Tests;

internal sealed record Add(string Name, int Amount = 1, int ReplyPadding = 0);

internal sealed record Total(double Value, string Padding, DateTimeOffset Time);

[JsonSerializable(typeof(Add))]
[JsonSerializable(typeof(Total))]
[JsonSerializable(typeof(SortedDictionary<string, int>))]
[JsonSerializable(typeof(ReadOnlyState))]
[JsonSerializable(typeof(List<(int, int)>))]
[JsonSerializable(typeof(PrivateState))]
internal sealed partial class TallyJson : JsonSerializerContext;

internal sealed class ReadOnlyState
{
    public List<string> Names { get; } = [];

    public Stack<string> Undo { get; set; } = [];

    public KeyValuePair<int, Guid?> Pair { get; set; }
}

internal sealed class PrivateState
{
    private int _count;

    public string? Name { get; set; }

    internal int Next() => ++_count;
}

/// <summary>Keeps a total for each name. Special names and amounts make it fail in each possible way.</summary>
internal sealed class Tally() : StateMachine<SortedDictionary<string, int>, Add, Total>([], TallyJson.Default)
{
    internal int Calls { get; private set; }

    /// <summary>Makes this replica disagree with the others.</summary>
    internal bool RejectsAll { get; set; }

    protected override Total Apply(Add command, CommandContext context)
    {
        Calls++;
        if (command.Amount < 0 || RejectsAll)
        {
            throw new CommandRejectedException($"{command.Name} cannot shrink");
        }

        ArgumentOutOfRangeException.ThrowIfEqual(command.Name, "bug");
        int total = State[command.Name] = State.GetValueOrDefault(command.Name) + command.Amount;
        return new(command.Name == "nan" ? double.NaN : total, new string('x', command.ReplyPadding), context.Time);
    }
}
