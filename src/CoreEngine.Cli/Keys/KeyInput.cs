using System;
using System.IO;

namespace CoreEngine.Cli.Keys;

/// <summary>Reports missing, unsafe and invalid key files as bad input.</summary>
internal static class KeyInput
{
    internal static T Read<T>(Func<T> read)
    {
        try
        {
            return read();
        }
        catch (Exception error) when (error is InvalidDataException or IOException or UnauthorizedAccessException)
        {
            throw new BadInputException(error.Message, error);
        }
    }
}
