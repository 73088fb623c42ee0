using System;
using System.Collections.Generic;
using System.Threading.Tasks;

namespace CoreEngine.Hosting.Tests;

[Replicated]
internal sealed partial record Add(string Name, int Amount = 1, int ReplyPadding = 0);

internal sealed record Total(double Value, string Padding, DateTimeOffset Time);

/// <summary>Keeps a total for each name. Special names and amounts make it fail in each possible way.</summary>
[Replicated(Deterministic = true)]
internal sealed partial class Tally
{
    [StoredAs("")]
    internal SortedDictionary<string, int> State { get; } = [];

    [NotStored]
    internal int Calls { get; private set; }

    /// <summary>Makes this replica disagree with the others.</summary>
    [NotStored]
    internal bool RejectsAll { get; set; }

    /// <summary>The log holds only the argument, so tests can write the command as raw bytes.</summary>
    [Command, StoredAs("")]
    public Total Propose([StoredAs("")] Add command, CommandContext context)
    {
        Calls++;
        if (command.Amount < 0 || RejectsAll)
        {
            throw new CommandRejectedException($"{command.Name} cannot shrink");
        }

        ArgumentOutOfRangeException.ThrowIfEqual(command.Name, "bug");
        int total = State[command.Name] = State.GetValueOrDefault(command.Name) + command.Amount;
        return new(total, new string('x', command.ReplyPadding), context.Time);
    }
}

internal sealed partial class HostCluster
{
    internal static Task<CommandResult<Total>> CommitAsync(IGroup<Tally> tally, Add command) =>
        CommitAsync(key => tally.ProposeAsync(command, key));
}
