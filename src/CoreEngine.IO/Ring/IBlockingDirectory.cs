using System;

namespace CoreEngine.IO.Ring;

/// <summary>Performs the portable ring's file operations with the blocking calls of one platform.</summary>
internal interface IBlockingDirectory : IDisposable
{
    /// <summary>The directory to which the paths of operations are relative.</summary>
    string Path { get; }

    /// <summary>Describes how writes are made durable.</summary>
    string Method { get; }

    /// <summary>Thread-safe.</summary>
    /// <returns>A byte count, a file number or a negative <see cref="Errno"/>.</returns>
    int Execute(in IoOp op);
}
