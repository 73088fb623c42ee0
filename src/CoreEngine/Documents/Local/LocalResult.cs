using System;
using CoreEngine.Model;

namespace CoreEngine;

/// <summary>The outcome of a change to a <see cref="LocalDocument"/>.</summary>
/// <param name="Refusal">Why nothing was changed; otherwise default.</param>
/// <param name="Result">For a change, the result of its first operation. For an import, 1 if anything was new.</param>
public readonly record struct LocalResult(Refusal Refusal, long Result = 0)
{
    /// <summary>False in a <c>default</c> instance, which no call has returned.</summary>
    private readonly bool _isSet = true;
    private readonly long _result = Result;

    /// <summary>Whether it was applied, in memory only.</summary>
    public bool IsApplied => _isSet && Refusal.Code == RefusalCode.None;

    /// <summary>For a change, the result of its first operation. For an import, 1 if anything was new.</summary>
    /// <exception cref="InvalidOperationException">The call was refused. The message says why.</exception>
    public long Result
    {
        get => IsApplied ? _result : throw Failure();
        init => (_result, _isSet) = (value, true);
    }

    /// <summary>Whether an import replaced the document with that of a cluster that was restored, formatted again or
    /// force-recovered. Confirmed changes that are gone remain in <see cref="LocalDocument.ReplacedContents"/>.
    /// Pending ones are kept, and must be sent again.</summary>
    public bool HistoryChanged { get; init; }

    /// <summary>After <see cref="HistoryChanged"/>, how many pending changes referred to something that is gone. They
    /// are still delivered, but may remove less or insert elsewhere.</summary>
    public int AffectedChanges { get; init; }

    /// <summary>How many pending changes an import moved to <see cref="LocalDocument.RefusedChanges"/>.</summary>
    public int RefusedChanges { get; init; }

    internal static LocalResult Applied => new(default(Refusal));

    /// <summary>Returns this result if it was applied.</summary>
    /// <exception cref="InvalidOperationException">The call did not succeed. The message says why.</exception>
    public LocalResult EnsureSuccess() => IsApplied ? this : throw Failure();

    /// <summary>Formats the result, or the refusal.</summary>
    public override string ToString() => IsApplied ? $"Applied: {_result}" : $"Refused ({Refusal})";

    private InvalidOperationException Failure() => new(ToString());
}
