using System;
using System.Buffers;

namespace CoreEngine;

/// <summary>Converts a typed state machine's commands, replies or state to bytes and back.</summary>
/// <remarks>It must be thread-safe, write equal bytes for equal values, and read all bytes that earlier versions of the
/// application wrote.</remarks>
public interface ISerializer<T>
{
    /// <summary>Writes a value. The writer is valid only during the call.</summary>
    void Serialize(T value, IBufferWriter<byte> writer);

    /// <summary>Reads a value, and throws if the bytes are invalid.</summary>
    T Deserialize(ReadOnlySpan<byte> bytes);
}
