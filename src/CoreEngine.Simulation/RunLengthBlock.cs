using System;

namespace CoreEngine.Simulation;

/// <summary>Produces LZ4 blocks by run-length encoding only, so that a simulation does not depend on the installed LZ4
/// library.</summary>
internal static class RunLengthBlock
{
    private const int LengthMask = 15;
    private const int MatchMin = 4;

    /// <summary>Shorter runs cost more than they save.</summary>
    private const int RunMin = 16;

    /// <summary>The format's last bytes are literals, and no match begins near them.</summary>
    private const int Tail = 12;

    /// <summary>Compresses a block.</summary>
    /// <returns>Bytes written; 0 when they do not fit.</returns>
    internal static int Compress(ReadOnlySpan<byte> raw, Span<byte> target)
    {
        var writer = new Writer(target);
        int from = 0;
        int at = 0;
        while (at < raw.Length - Tail)
        {
            int run = RunAt(raw[at..^Tail]);
            if (run >= RunMin)
            {
                writer.Add(raw[from..(at + 1)], run - 1);
                from = at + run;
            }

            at += run;
        }

        writer.Add(raw[from..], 0);
        return writer.Written;
    }

    /// <summary>The length of the run of the first byte.</summary>
    private static int RunAt(ReadOnlySpan<byte> bytes)
    {
        int other = bytes.IndexOfAnyExcept(bytes[0]);
        return other < 0 ? bytes.Length : other;
    }

    private ref struct Writer(Span<byte> target)
    {
        private readonly Span<byte> _target = target;
        private int _length;
        private bool _isFull;

        internal readonly int Written => _isFull ? 0 : _length;

        /// <param name="literals">The bytes to copy verbatim.</param>
        /// <param name="repeats">How often the last literal is repeated; 0 ends the block.</param>
        internal void Add(ReadOnlySpan<byte> literals, int repeats)
        {
            int more = repeats == 0 ? 0 : repeats - MatchMin;
            Add((byte)((int.Min(literals.Length, LengthMask) << 4) | int.Min(more, LengthMask)));
            AddLength(literals.Length);
            _isFull |= literals.Length > _target.Length - _length;
            if (_isFull)
            {
                return;
            }

            literals.CopyTo(_target[_length..]);
            _length += literals.Length;
            if (repeats > 0)
            {
                Add(1);
                Add(0);
                AddLength(more);
            }
        }

        private void AddLength(int length)
        {
            for (int rest = length - LengthMask; rest >= 0; rest -= byte.MaxValue)
            {
                Add((byte)int.Min(rest, byte.MaxValue));
                if (rest < byte.MaxValue)
                {
                    break;
                }
            }
        }

        private void Add(byte one)
        {
            _isFull |= _length == _target.Length;
            if (!_isFull)
            {
                _target[_length++] = one;
            }
        }
    }
}
