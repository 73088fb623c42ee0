using System;

namespace CoreEngine.Typed.Codecs;

/// <summary>Finds the text from which a URI is read back equal.</summary>
internal static class UriText
{
    /// <summary>A path such as "/a" can make an absolute or a relative URI, and is read as a relative one.</summary>
    /// <returns>A URI whose original text can be written.</returns>
    internal static Uri Storable(JsonSink sink, Uri uri)
    {
        sink.CheckText(uri.OriginalString);
        bool isAmbiguous = uri.IsAbsoluteUri ? uri.IsFile : uri.OriginalString.AsSpan().ContainsAny(":\\|");
        if (!isAmbiguous || Read(uri.OriginalString, uri) is not null)
        {
            return uri;
        }

        if (uri.IsAbsoluteUri && Read(uri.AbsoluteUri, uri) is { } explicitFile)
        {
            return explicitFile;
        }

        sink.Lose("has a URI that would be read back as another. Store its text as a string.");
        return uri;
    }

    private static Uri? Read(string text, Uri expected) =>
        Uri.TryCreate(text, UriKind.RelativeOrAbsolute, out Uri? read) && read.IsAbsoluteUri == expected.IsAbsoluteUri
        && read.ToString() == expected.ToString() ? read : null;
}
