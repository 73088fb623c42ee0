using System;

namespace CoreEngine.Fuzz;

/// <summary>Runs one input and checks how the target behaves.</summary>
internal static class Trial
{
    /// <summary>Bytes that a decoder may allocate for any input.</summary>
    private const long AllocatedOnceMax = 2 << 20;

    /// <summary>Bytes that each byte of an input may cost.</summary>
    private const long AllocatedPerByteMax = 1024;

    /// <summary>Runs the input as it is, then with its checksums repaired.</summary>
    /// <returns>A description of the failure, or null.</returns>
    internal static string? Run(Target target, ReadOnlySpan<byte> input, out bool isAccepted)
    {
        isAccepted = false;
        try
        {
            string? failure = Measure(target, input, ref isAccepted);
            if (failure is not null || target.Seal is null)
            {
                return failure;
            }

            byte[] repaired = input.ToArray();
            target.Seal(repaired);
            return Measure(target, repaired, ref isAccepted);
        }
        catch (Exception error)
        {
            // Any exception from a decoder is a finding.
            target.Reset?.Invoke();
            return $"threw {error}";
        }
    }

    private static string? Measure(Target target, ReadOnlySpan<byte> input, ref bool isAccepted)
    {
        long before = GC.GetAllocatedBytesForCurrentThread();
        isAccepted |= target.Decode(input);
        long allocated = GC.GetAllocatedBytesForCurrentThread() - before;
        return !target.IsStateful && allocated > AllocatedOnceMax + (AllocatedPerByteMax * input.Length)
            ? $"allocated {allocated} bytes for an input of {input.Length}"
            : null;
    }
}
