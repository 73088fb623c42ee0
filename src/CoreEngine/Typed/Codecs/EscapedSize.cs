using System;
using System.Buffers;
using System.Numerics;
using System.Runtime.Intrinsics;
using System.Text;

namespace CoreEngine.Typed.Codecs;

/// <summary>Estimates the bytes that a command's text takes in a deterministic snapshot, which escapes what the compact
/// spelling of <see cref="JsonStrings"/> does not.</summary>
internal static class EscapedSize
{
    private static readonly SearchValues<byte> Markup = SearchValues.Create("<>&'+`"u8);

    /// <remarks>An escape has six bytes. A letter of three bytes counts as nine, which errs on the safe side.</remarks>
    internal static long Of(ReadOnlySpan<byte> command) => command is not [(byte)'{', ..] ? command.Length
        : command.Length + (2L * CountBeyondAscii(command)) + (5L * command.CountAny(Markup))
            + (4L * command.Count("\\\""u8));

    private static int CountBeyondAscii(ReadOnlySpan<byte> rest)
    {
        int count = 0;
        for (; rest.Length >= Vector128<byte>.Count; rest = rest[Vector128<byte>.Count..])
        {
            count += BitOperations.PopCount(Vector128.Create(rest).ExtractMostSignificantBits());
        }

        foreach (byte last in rest)
        {
            count += Ascii.IsValid(last) ? 0 : 1;
        }

        return count;
    }
}
