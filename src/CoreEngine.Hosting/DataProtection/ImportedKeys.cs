using System.Collections.Generic;
using System.Linq;
using System.Xml.Linq;
using Microsoft.AspNetCore.DataProtection.XmlEncryption;

namespace CoreEngine.Hosting.DataProtection;

/// <summary>Encrypts a key from another repository as the framework encrypts its own.</summary>
internal static class ImportedKeys
{
    private static readonly XNamespace Schema = "http://schemas.asp.net/2015/03/dataProtection";
    private static readonly XName Encrypted = Schema + "encryptedSecret";

    internal static IEnumerable<XElement> PlainSecretsOf(XElement key) =>
        key.Descendants().Where(static it => (bool?)it.Attribute(Schema + "requiresEncryption") == true);

    /// <returns>A copy.</returns>
    internal static XElement Encrypt(XElement key, IXmlEncryptor encryptor)
    {
        var copy = new XElement(key);
        foreach (XElement secret in PlainSecretsOf(copy).ToArray())
        {
            // NullXmlEncryptor wraps a secret without encrypting it, and the framework unwraps only one level.
            EncryptedXmlInfo result = encryptor.Encrypt(new XElement(secret));
            (secret.Ancestors(Encrypted).LastOrDefault() ?? secret).ReplaceWith(new XElement(
                Encrypted,
                new XAttribute("decryptorType", result.DecryptorType.AssemblyQualifiedName!),
                result.EncryptedElement));
        }

        return copy;
    }

    /// <summary>Each import of a key gives other bytes, and the framework refuses a ring with a repeated ID.</summary>
    internal static IEnumerable<XElement> WithoutRepeats(IEnumerable<XElement> elements) =>
        elements.DistinctBy(static it => IdOf(it) ?? (object)it);

    internal static string? IdOf(XElement element) => element.Name == "key" ? (string?)element.Attribute("id") : null;
}
