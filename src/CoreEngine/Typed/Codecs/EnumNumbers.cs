using System.Linq;

namespace CoreEngine.Typed.Codecs;

/// <summary>Finds an enum value whose number differs between two releases. JSON has only the number, so one release
/// would read the other's value as a different one.</summary>
internal static class EnumNumbers
{
    /// <param name="other">The bytes of the other release's shape.</param>
    /// <returns>The difference with its remedy, or null.</returns>
    internal static string? FindChange(Shape? own, byte[] other) => own?.PairWith(Shape.Parse(other))
        .Select(static it => Compare(it.Own.OwnNumbering ?? it.Own.Numbering, it.Other.Numbering))
        .FirstOrDefault(static it => it is not null);

    /// <summary>A number that only has a new name is a rename, and keeps its meaning.</summary>
    private static string? Compare(string own, string other) =>
        (from ours in own.Split(',').Select(static it => it.Split('='))
         join theirs in other.Split(',').Select(static it => it.Split('=')) on ours[0] equals theirs[0]
         where ours[^1] != theirs[^1]
         select $"the enum value {ours[0]} is {ours[^1]} in this release, but was stored as {theirs[^1]}. Give every "
             + $"value its earlier number explicitly, as in '{ours[0]} = {theirs[^1]}'").FirstOrDefault();
}
