using System;
using System.Runtime.CompilerServices;
using System.Runtime.Intrinsics.X86;

namespace CoreEngine.Threading;

/// <summary>Prefetch hints. Under load, misses on memory that another core wrote dominate a proposal's cost.</summary>
/// <remarks>
/// Unsafe: takes an object's address but never dereferences it. If the collector has moved the object, the wrong memory
/// is prefetched, which is harmless.
/// </remarks>
internal static unsafe class Prefetch
{
    /// <summary>The prefetch distance in items, enough for the memory to arrive before it is used.</summary>
    internal const int Ahead = 4;

    /// <summary>The approximate size of an async method's state with one receipt.</summary>
    internal const int MethodBytes = 256;

    /// <summary>The size of the object behind a proposal's ValueTask.</summary>
    internal const int SourceBytes = 136;

    private const int LineBytes = 64;

    /// <summary>Prefetches the first bytes of an object.</summary>
    internal static void Object(object? target, int bytes)
    {
        if (target is null || !Sse.IsSupported)
        {
            return;
        }

#pragma warning disable CS8500 // The address of a reference, to see where it points.
        byte* start = *(byte**)&target;
#pragma warning restore CS8500
        for (int i = 0; i < bytes; i += LineBytes)
        {
            Sse.Prefetch0(start + i);
        }
    }

    /// <summary>Prefetches the objects allocated from one object to another, if they are still adjacent.</summary>
    /// <remarks>The collector keeps objects in the order of their allocation when it compacts them.</remarks>
    internal static void Between(object first, object last)
    {
        const int BytesMax = 8 * 1024;
#pragma warning disable CS8500 // As above.
        byte* start = *(byte**)&first;
        byte* end = *(byte**)&last;
#pragma warning restore CS8500
        for (; Sse.IsSupported && start <= end && end - start <= BytesMax; start += LineBytes)
        {
            Sse.Prefetch1(start);
        }
    }

    /// <summary>Takes a value that was read only to load its memory, so that the read is not removed.</summary>
    [MethodImpl(MethodImplOptions.NoInlining)]
    internal static void Keep(ulong value) => _ = value;

    /// <summary>Prefetches a value.</summary>
    internal static void Value<T>(ref T location)
        where T : unmanaged
    {
        if (!Sse.IsSupported)
        {
            return;
        }

        fixed (T* start = &location)
        {
            for (int i = 0; i < sizeof(T); i += LineBytes)
            {
                Sse.Prefetch0((byte*)start + i);
            }
        }
    }

    internal static void Bytes(ReadOnlySpan<byte> bytes)
    {
        fixed (byte* start = bytes)
        {
            for (int i = 0; Sse.IsSupported && i < bytes.Length; i += LineBytes)
            {
                Sse.Prefetch0(start + i);
            }
        }
    }

    /// <summary>Prefetches the start of a caller's buffer.</summary>
    /// <remarks>
    /// Assumes that the first word of a <see cref="Memory{T}"/> is its object. Otherwise the hint is wasted.
    /// </remarks>
    internal static void Target(in Memory<byte> buffer)
    {
        if (Sse.IsSupported && !buffer.IsEmpty)
        {
#pragma warning disable CS8500 // As above.
            fixed (Memory<byte>* location = &buffer)
            {
                Sse.Prefetch0(*(byte**)location);
            }
#pragma warning restore CS8500
        }
    }
}
