using System.Globalization;

namespace CoreEngine.Recipes.Storage;

/// <summary>Identifies a committed entry in the log of one of a store's groups.</summary>
/// <param name="Group">The group ID.</param>
/// <param name="Term">The term in which the entry was appended.</param>
/// <param name="Index">The entry's index in the log.</param>
public readonly record struct EntryCoordinate(uint Group, ulong Term, ulong Index)
{
    /// <summary>Formats the group, term and index.</summary>
    public override string ToString() => string.Create(CultureInfo.InvariantCulture, $"g{Group}/t{Term}/i{Index}");
}
