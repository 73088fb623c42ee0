using System;
using System.Collections.Generic;
using System.Runtime.InteropServices;
using CoreEngine.Model;

namespace CoreEngine.IO.Ring;

/// <summary>Reuses slab memory by size, for processes that open thousands of logs. Not thread-safe.</summary>
/// <remarks>Reused memory is not cleared. Each allocation belongs to either one slab or the pool.</remarks>
internal sealed unsafe class SlabPool : IDisposable
{
    private readonly Dictionary<int, Stack<nint>> _free = [];
    private bool _isDisposed;

    public void Dispose()
    {
        _isDisposed = true;
        foreach (Stack<nint> stack in _free.Values)
        {
            while (stack.TryPop(out nint memory))
            {
                Free(memory);
            }
        }
    }

    /// <summary>Allocates aligned memory.</summary>
    internal static nint Allocate(int length, bool clears)
    {
        void* memory = NativeMemory.AlignedAlloc((nuint)length, AlignedSlab.Alignment);
        NativeMemory.Clear(memory, clears ? (nuint)length : 0);
        return (nint)memory;
    }

    internal static void Free(nint memory) => NativeMemory.AlignedFree((void*)memory);

    internal nint Take(int length, bool clears)
    {
        Invariant.Holds(!_isDisposed);
        return _free.TryGetValue(length, out Stack<nint>? stack) && stack.TryPop(out nint memory)
            ? memory
            : Allocate(length, clears);
    }

    internal void Return(nint memory, int length)
    {
        if (_isDisposed)
        {
            Free(memory);
            return;
        }

        if (!_free.TryGetValue(length, out Stack<nint>? stack))
        {
            stack = new Stack<nint>();
            _free.Add(length, stack);
        }

        stack.Push(memory);
    }
}
