using System;
using System.Runtime.CompilerServices;
using System.Runtime.Intrinsics.X86;

namespace CoreEngine.Threading;

/// <summary>Asks the processor for memory that is looked at soon, and that another core has written: with many
/// proposals under way, waiting for it is most of what one costs.</summary>
/// <remarks>Unsafe: takes an object's address, which is never read or written through. A collection may have moved the
/// object meanwhile: then the wrong memory comes, and nothing else happens.</remarks>
internal static unsafe class Prefetch
{
    /// <summary>So many steps ahead: what comes then has arrived when its turn is there.</summary>
    internal const int Ahead = 4;

    /// <summary>About what an async method takes that has one receipt at hand.</summary>
    internal const int MethodBytes = 256;

    /// <summary>The size of the object behind a proposal's ValueTask.</summary>
    internal const int SourceBytes = 136;

    private const int LineBytes = 64;

    /// <summary>The first bytes of an object.</summary>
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

    /// <summary>The objects that were allocated from one to another, if they still lie together.</summary>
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

    /// <summary>What lies at a place.</summary>
    internal static void Place<T>(ref T place)
        where T : unmanaged
    {
        if (!Sse.IsSupported)
        {
            return;
        }

        fixed (T* start = &place)
        {
            for (int i = 0; i < sizeof(T); i += LineBytes)
            {
                Sse.Prefetch0((byte*)start + i);
            }
        }
    }

    /// <summary>Where a host's buffer begins.</summary>
    /// <remarks>The first word of a <see cref="Memory{T}"/> is the object that it stands for. Should that change, some
    /// other memory comes.</remarks>
    internal static void Target(in Memory<byte> buffer)
    {
        if (Sse.IsSupported && !buffer.IsEmpty)
        {
#pragma warning disable CS8500 // As above.
            fixed (Memory<byte>* place = &buffer)
            {
                Sse.Prefetch0(*(byte**)place);
            }
#pragma warning restore CS8500
        }
    }
}
