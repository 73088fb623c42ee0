namespace CoreEngine;

/// <summary>What the offsets and lengths of an edit count.</summary>
public enum TextUnit
{
    /// <summary>UTF-16 code units, as in <see cref="string"/>.</summary>
    Utf16 = 0,

    /// <summary>Unicode code points. A surrogate pair counts as one.</summary>
    CodePoint = 1,
}

/// <summary>The outcome of <see cref="SharedText.Apply"/>. Only <see cref="Applied"/> changes the text.</summary>
public enum TextApplyResult
{
    /// <summary>The text now includes the update. Applying an update twice is harmless.</summary>
    Applied = 0,

    /// <summary>The update refers to characters from an update that has not been applied. Apply that one first.
    /// </summary>
    MissingUpdate = 1,

    /// <summary>The bytes are not a complete update.</summary>
    Invalid = 2,

    /// <summary>Another text made the update with this text's editor ID. Give each its own ID.</summary>
    DuplicateEditor = 3,
}

/// <summary>A change to the visible text, in UTF-16 code units. It applies to the result of the previous patch.
/// </summary>
/// <param name="Offset">Where the change starts.</param>
/// <param name="Deleted">How much is removed there.</param>
/// <param name="Inserted">What takes its place.</param>
public readonly record struct TextPatch(int Offset, int Deleted, string Inserted);

/// <summary>A position that follows a character through edits. It is valid on every replica of the text.</summary>
/// <param name="Editor">The editor that inserted the character.</param>
/// <param name="Character">The character's number among that editor's, from 1. With 0, the cursor is at the start of
/// the text, or at the end if <paramref name="IsBefore"/> is set.</param>
/// <param name="IsBefore">Whether the position is before the character instead of after it.</param>
public readonly record struct TextCursor(ulong Editor, long Character, bool IsBefore);
