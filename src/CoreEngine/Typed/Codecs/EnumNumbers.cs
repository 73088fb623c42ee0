using System.Collections.Generic;
using System.Linq;

namespace CoreEngine.Typed.Codecs;

/// <summary>Finds an enum value whose number differs between two releases. JSON has only the number, so one release
/// would read the other's value as a different one.</summary>
internal static class EnumNumbers
{
    /// <param name="other">The bytes of the other release's shape.</param>
    /// <returns>The difference with its remedy, or null.</returns>
    internal static string? FindChange(Shape? own, byte[] other)
    {
        HashSet<(Shape, Shape)> seen = [];
        Stack<(Shape? Own, Shape? Other)> pairs = new([(own, Shape.Parse(other))]);
        while (pairs.TryPop(out (Shape? Own, Shape? Other) pair))
        {
            if (pair is not ({ } ours, { } theirs) || !seen.Add((ours, theirs)))
            {
                continue;
            }

            if (Compare(ours.OwnNumbering ?? ours.Numbering, theirs.Numbering) is { } change)
            {
                return change;
            }

            pairs.Push((ours.Item, theirs.Item));
            foreach ((string name, ShapeMember member) in ours.Members.Where(static it => !it.Value.IsComputed))
            {
                pairs.Push((member.Shape, theirs.Members.GetValueOrDefault(name)?.Shape));
            }

            foreach ((string name, Shape derived) in ours.Cases)
            {
                pairs.Push((derived, theirs.Cases.GetValueOrDefault(name)));
            }
        }

        return null;
    }

    /// <summary>A number that only has a new name is a rename, and keeps its meaning.</summary>
    private static string? Compare(string own, string other) =>
        (from ours in own.Split(',').Select(static it => it.Split('='))
         join theirs in other.Split(',').Select(static it => it.Split('=')) on ours[0] equals theirs[0]
         where ours[^1] != theirs[^1]
         select $"the enum value {ours[0]} is {ours[^1]} in this release, but was stored as {theirs[^1]}. Give every "
             + $"value its earlier number explicitly, as in '{ours[0]} = {theirs[^1]}'").FirstOrDefault();
}
