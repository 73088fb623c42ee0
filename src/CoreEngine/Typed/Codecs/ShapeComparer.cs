using System.Collections.Generic;
using System.IO;
using System.Linq;

namespace CoreEngine.Typed.Codecs;

/// <summary>What a release means by a collection without a <see cref="ComparerMark"/>.</summary>
/// <param name="Known">The application's comparers that the release can read. Only commands have them.</param>
internal sealed record ShapeComparer(string Name, bool IsSorted, string[] Known)
{
    /// <summary>The member's own initializer gives the comparer. This is not stored.</summary>
    internal bool IsDeclared { get; init; }

    /// <summary>The source creates such collections with several comparers. This is not stored.</summary>
    internal bool IsAmbiguous { get; init; }

    /// <summary>The type is an interface, whose comparer 0.6.0 dropped from a command. This is not stored.</summary>
    internal bool IsOfInterface { get; init; }

    /// <summary>It is stored in place of the discriminator. 0.6.0 looks for a key with this text, and finds none.
    /// </summary>
    internal string Text => string.Join('\0', ["", IsSorted ? "sorted" : "hashed", Name, .. Known]);

    /// <summary>A later release may find another comparer in the source, so a value without a shape names it.</summary>
    internal bool IsGuessed => !IsDeclared && Name != ComparerNames.Default;

    internal static ShapeComparer? Parse(string text) => text.Split('\0') is ["", var kind, var name, .. var known]
        ? new(name, kind is "sorted", known)
        : null;

    /// <summary>The mark that an unmarked collection of a snapshot needs in this release, or null.</summary>
    /// <remarks>A declared comparer replaces the stored one, because a replay would create the collection with it.
    /// </remarks>
    /// <param name="stored">Null if the snapshot is from 0.6.0, or had something else here.</param>
    /// <param name="path">Names the member.</param>
    internal string? MarkFor(ShapeComparer? stored, Stack<string> path)
    {
        if (stored?.IsSorted == IsSorted)
        {
            return IsDeclared || stored.Name == Name ? null : stored.Name;
        }

        return !IsAmbiguous ? null : throw new InvalidDataException(
            $"The snapshot does not name the comparer of ${string.Concat(path.Reverse())}, and this release creates "
            + "such collections with several. Load it once in a release that uses only one, and take a snapshot. Or "
            + """add a migration that wraps each, as in {"$comparer":"OrdinalIgnoreCase","$items":[]}. The default """
            + "comparer has the name Default.");
    }
}
